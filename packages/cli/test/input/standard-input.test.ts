import { execFileSync } from 'node:child_process'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'

const MODULE = new URL('../../dist/input/standard-input.js', import.meta.url).href

test('standard input - a file stays open after its reader has stopped early', async () => {
  await using folder = temporaryFolder()
  const path = join(folder.path, 'input')
  writeFileSync(path, 'token')
  const script = `
    import { once } from 'node:events'
    import { fstatSync } from 'node:fs'
    import { standardInput } from ${JSON.stringify(MODULE)}
    const input = standardInput()
    const [chunk] = await once(input, 'data')
    await once(input.destroy(), 'close')
    console.log(String(chunk), fstatSync(0).size)`
  const file = openSync(path, 'r')
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], { stdio: [file] })
  closeSync(file)
  expect(String(output)).toBe('token 5\n')
})
