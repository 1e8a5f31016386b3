// Processes of releases before 0.10.0, as commands meet them.

import { existsSync } from 'node:fs'
import { expect } from 'vitest'
import { test } from '../support/stage.ts'

test('downgrade - accepts only the previous release', async ({ stage }) => {
  await stage.server()
  await (await stage.connect()).queue('q').add('any', 1)
  for (const [argument, code, text] of [
    ['0.10.0', 0, 'is ready for nodes of 0.10.0'],
    ['--cancel', 0, 'expects no node'],
    ['0.9.0', 2, 'only to 0.10.0, not to 0.9.0; roll back to 0.10.0 first'],
    ['0.10', 2, "only to 0.10.0, not to 0.10; run 'conclave downgrade 0.10.0'"],
  ] as const) {
    const command = stage.conclave(`downgrade ${argument}`)
    expect([(await command.ended).code, command.stderr]).toEqual([code, expect.stringContaining(text)])
  }
})

test('old node - a command fails once, names the way to upgrade, and starts no program', async ({
  stage,
}) => {
  await stage.server()
  const cluster = await stage.connect()
  await cluster.queue('q').work(String)
  expect(await (await cluster.queue('q').add('any', 1)).result()).toBe('1')
  const election = '/conclave/default/election'
  const path = `${election}/${(await cluster.zk.getChildren(election)).children[0]}`
  const candidate = JSON.parse(String((await cluster.zk.getData(path)).data))
  await cluster.zk.setData(path, JSON.stringify({ ...candidate, version: '0.9.0' }))
  stage.write('tasks.js', 'export const one = () => 1')
  for (const [line, code] of [
    ['queues list', 1],
    ['up -n 1 -- touch ran', 1],
    ['up -n 1 --tasks tasks.js', 2],
  ] as const) {
    const refused = stage.conclave(line)
    expect((await refused.ended).code, refused.stderr).toBe(code)
    expect(
      refused.stderr.match(/runs Conclave 0\.9\.0, [^;]*; upgrade to 0\.10\.0 first, or stop all processes/g),
      refused.stderr,
    ).toHaveLength(1)
  }
  expect(existsSync(stage.path('ran'))).toBe(false)
})
