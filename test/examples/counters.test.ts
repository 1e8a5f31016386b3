import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { installExample } from '../../bench/support/examples.ts'
import { root } from '../docs/examples.ts'
import { Page } from '../docs/page.ts'

const GUIDE = 'docs/guides/sharding.md'
const APP = readFileSync(join(root, 'examples/counters/app.js'), 'utf8')
const PATIENCE = { timeoutMs: 120_000, everyMs: 500 }

test('counters - the example has at most 60 lines, and the guide quotes it', { tags: ['quick'] }, () => {
  const linesOf = (code: string): string[] =>
    code
      .trim()
      .split('\n')
      .map(line => line.trim())
  const blocks = [...readFileSync(join(root, GUIDE), 'utf8').matchAll(/^```js\n(.*?)^```/gms)]
  expect(linesOf(APP).length).toBeLessThanOrEqual(60)
  expect(blocks).not.toEqual([])
  const documents = readFileSync(join(root, 'examples/documents/app.js'), 'utf8')
  expect(linesOf(APP + documents)).toEqual(
    expect.arrayContaining(blocks.flatMap(([, code]) => linesOf(code!))),
  )
})

test('counters - the commands of the guide', { tags: ['postgres', 'pg'], timeout: 300_000 }, async () => {
  await using counters = await installExample('counters')
  await using page = new Page(GUIDE, { nodeModules: join(counters.folder, 'node_modules') })
  vi.stubEnv('DATABASE_URL', counters.postgres.url)
  onTestFinished(() => void vi.unstubAllEnvs())
  const port = await freePort()
  for (const step of page.commands.flatMap(({ steps }) => steps))
    Object.assign(step, { command: step.command.replace(':8080', `:${port}`) })
  page.write('app.js', APP)
  const agent = await page.leaveRunning('conclave up')
  await eventually(async () => (await fetch(`http://127.0.0.1:${port}/count/other`)).ok, PATIENCE)
  await page.follow('-X POST')
  await eventually(() => page.follow('conclave status').then(() => true), PATIENCE)
  await page.follow('conclave restart')
  const count = async (key: string, method = 'POST') =>
    (await fetch(`http://127.0.0.1:${port}/count/${key}`, { method })).text()
  for (const key of ['a{1}', 'März', 'a b', 'a|b^', 'a%2Fb']) expect(await count(key), key).toBe('1\n')
  const concurrent = await Promise.all([1, 2, 3].map(() => count('small')))
  expect(concurrent.sort()).toEqual(['1\n', '2\n', '3\n'])
  await counters.database.query('ALTER TABLE counters ADD CONSTRAINT small CHECK (count < 4)')
  expect([await count('small'), await count('small', 'GET')]).toEqual([
    expect.stringContaining('violates'),
    '3\n',
  ])
  expect(await agent.terminate(60_000), agent.stdout).toEqual({ code: 0, signal: null })
})
