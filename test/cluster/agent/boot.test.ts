// A new agent stands for a reboot.

import { chmodSync, rmSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { useLinkedHosts } from './linked-hosts.ts'
import { web } from './scene.ts'

const openHosts = useLinkedHosts()

const APP = web('process.env.WORD').replace('PORT', 'CONCLAVE_PORT')
const RUN = `#!/bin/sh\nexec '${process.execPath}' app.cjs\n`
const ecosystem = (word: string, script = 'app.cjs'): string =>
  `module.exports = { apps: [{ name: 'web', script: '${script}', env: { WORD: '${word}' }, conclave: { rollback: true } }] }`
const releaseOf = (folder: string, word: string): Record<string, string> => ({
  [`${folder}/app.cjs`]: APP,
  [`${folder}/run`]: RUN,
  [`${folder}/.env`]: `WORD=${word}`,
  [`${folder}/ecosystem.config.js`]: ecosystem(word),
})
const FILES = { ...releaseOf('v1', 'one'), ...releaseOf('v2', 'two'), ...releaseOf('v3', 'three') }
const PROGRAM = '-n 1 --env-file .env -- ./run'

async function openSite(hosts?: readonly string[]) {
  const site = await openHosts(FILES, hosts)
  for (const folder of ['v1', 'v2', 'v3']) chmodSync(site.path(`${folder}/run`), 0o755)
  const untilAnswers = (...words: string[]) =>
    eventually(async () => expect(await site.answers()).toEqual(words))
  return { ...site, untilAnswers }
}

test.each([
  ['exits', PROGRAM, 'app.cjs', 'process.exit(3)'],
  ['lacks its program', PROGRAM, 'run', undefined],
  ['lacks its --env-file', PROGRAM, '.env', undefined],
  ['has a broken ecosystem file', 'ecosystem.config.js', 'ecosystem.config.js', 'module.exports = {'],
  ['lacks the script of its ecosystem file', 'ecosystem.config.js', 'app.cjs', undefined],
  ['is deleted', PROGRAM, '', undefined],
  ['is deleted with its ecosystem file', 'ecosystem.config.js', '', undefined],
])(
  'boot - runs the last good release if the new one %s, and a later restart works',
  async (_, words, file, text) => {
    const { up, link, restart, write, path, untilAnswers, problem } = await openSite()
    const first = up(words)
    await untilAnswers('one')
    await eventually(() => first.stderr.includes('Look at it with'))
    link('v2')
    if (text === undefined) rmSync(path(`v2/${file}`), { recursive: true })
    else write(`v2/${file}`, text)
    await first.terminate()
    const second = up(words)
    await untilAnswers('one')
    expect(await eventually(problem), second.stderr).toContain('the agent runs the last good release, v1')
    link('v3')
    expect(await restart()).toMatchObject({ code: 0 })
    await untilAnswers('three')
    expect(await problem()).toBeUndefined()
  },
)

test('boot - still starts a working folder that no restart has accepted', async () => {
  const { up, link, untilAnswers, problem, write } = await openSite()
  for (const [folder, word] of [
    ['v1', 'one'],
    ['v2', 'two'],
    ['v3', 'two'],
  ] as const) {
    write('v3/app.cjs', 'process.exit(3)')
    link(folder)
    const agent = up(PROGRAM)
    await untilAnswers(word)
    await eventually(() => agent.stderr.includes('Look at it with'))
    expect(await problem()).toEqual(
      folder === 'v3' ? expect.stringContaining('last good release, v2') : undefined,
    )
    await agent.terminate()
  }
})

test('boot - with --no-rollback, a broken release still ends the command', async () => {
  const { up, link, path, untilAnswers } = await openSite()
  const first = up(PROGRAM)
  await untilAnswers('one')
  await first.terminate()
  link('v2')
  rmSync(path('v2/.env'))
  expect((await up(`--no-rollback ${PROGRAM}`).ended).code).toBe(2)
})

test('boot - a host that has missed a failed restart does not start its folder', async () => {
  const { up, link, restart, write, untilAnswers } = await openSite(['a', 'b'])
  const away = up(PROGRAM, 'b')
  up(PROGRAM)
  await untilAnswers('one', 'one')
  await eventually(() => away.stderr.includes('Look at it with'))
  await away.terminate()
  write('v2/app.cjs', 'process.exit(3)')
  link('v2')
  expect((await restart()).code).toBe(1)
  write('v2/app.cjs', APP)
  const back = up(PROGRAM, 'b')
  await untilAnswers('one', 'one')
  expect(back.stderr).toContain('was rejected')
})

test('rollback - a check command runs in the good release, although the rejected folder is gone', async () => {
  const { up, link, restart, write, path, lines, untilUp } = await openHosts({
    ...FILES,
    'v1/check': 'pwd -P >> ../checks',
  })
  up(['-n', '1', '--check', 'sh check', '--check-interval', '100ms', '--', 'node', 'app.cjs'])
  const [replica] = await untilUp(1)
  write('v2/app.cjs', 'process.exit(3)')
  link('v2')
  expect((await restart()).code).toBe(1)
  rmSync(path('v2'), { recursive: true })
  const { length } = lines('checks')
  await eventually(() => lines('checks').length > length + 5)
  expect(await untilUp(1)).toMatchObject([{ pid: replica!.pid }])
})
