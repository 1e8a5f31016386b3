import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { openHome } from './ecosystem/support.ts'

test('code cache - is written once, and replaced if it is damaged or others could have written it', async () => {
  const { path, ok } = openHome({ file: '' })
  const down = (cache = 'cache') => ok('down', '', { XDG_CACHE_HOME: path(cache) })
  await down()
  const file = path(`cache/conclave/code/${readdirSync(path('cache/conclave/code')).join()}`)
  const damage = () => writeFileSync(file, readFileSync(file).fill(7, 10_000, 20_000))
  for (const [change, isKept] of [
    [() => {}, true],
    [damage, false],
    [() => chmodSync(file, 0o666), false],
  ] as const) {
    change()
    const before = statSync(file).ino
    expect((await down()).stderr).toContain('Nothing to end')
    expect([statSync(file).ino === before, statSync(file).mode & 0o777]).toEqual([isKept, 0o600])
  }
  expect((await down('file')).stderr).toContain('Nothing to end')
})
