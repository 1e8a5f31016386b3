import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, defaultDataFolder, EmbeddedEngine } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

/** Other tests keep this machine busy, so the nodes get the counters of an idle machine. */
const IDLE_MACHINE = `import os from 'node:os'
import { syncBuiltinESMExports } from 'node:module'
os.cpus = () => [{ times: { user: 0, nice: 0, sys: 0, irq: 0, idle: Date.now() } }]
syncBuiltinESMExports()`

function createProject() {
  const folder = temporaryFolder()
  const cwd = folder.path
  const env = { XDG_DATA_HOME: join(cwd, 'data') }
  const data = defaultDataFolder(cwd, env)
  onTestFinished(async () => {
    await new EmbeddedEngine(data).stop()
    await folder.remove()
  })
  writeFileSync(join(cwd, 'idle.mjs'), IDLE_MACHINE)
  writeFileSync(join(cwd, 'numbers'), '1\n'.repeat(100_000))
  writeFileSync(
    join(cwd, 'tasks.mjs'),
    'export const wait = n => new Promise(resolve => setTimeout(resolve, 50, n))',
  )
  return { cwd, env, connect: `embedded:${data}` }
}

test('run - names the flags for more slots when its tasks only wait', async () => {
  const { cwd, env } = createProject()
  const run = startConclave(
    ['run', './tasks.mjs#wait', '--from', 'numbers', '--nodes', '2', '--slots', '1'],
    {
      cwd,
      env: { ...env, NODE_OPTIONS: `--import ${pathToFileURL(join(cwd, 'idle.mjs')).href}` },
    },
  )
  await eventually(() => !run.isRunning || run.stderr.includes('All slots'), { timeoutMs: 120_000 })
  await run.terminate(60_000)
  expect(run.stderr).toContain('To run more tasks at once, add --slots 100 --threads 1\n')
})

test.each([
  ['default', '--connect embedded:'],
  ['shop', '--connect embedded: --cluster shop'],
])('run - says that it ignores the running cluster %s, and the flags work', async (name, flags) => {
  const { cwd, env, connect } = createProject()
  const run = (...more) => runConclave(['run', './tasks.mjs#wait', ...more], { cwd, env, input: '1\n' })
  await using cluster = await connectCluster({ connect, cluster: name, lead: false })
  expect((await run('--nodes', '1')).stderr).not.toContain('running cluster')

  const node = startConclave(['join', '--tasks', './tasks.mjs', '--cluster', name], { cwd, env })
  await eventually(async () => (await cluster.status()).leader !== null, { timeoutMs: 120_000 })
  expect(await run('--nodes', '1')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(`running cluster instead, add ${flags}\n`),
  })
  const shared = await run(...flags.split(' '))
  expect([shared.stdout, shared.stderr.includes('running cluster')]).toEqual(['1\n', false])
  await node.terminate(60_000)
})
