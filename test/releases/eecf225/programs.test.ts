// The smallest 0.6.0 programs that could notice a later change.

import { rmSync } from 'node:fs'
import { eventually } from '@conclave/testing'
import { outputOf, printed, programsOf } from '../stage.ts'

const program = programsOf('0.6.0')

program(
  'expects startLocalCluster to join CONCLAVE_CONNECT',
  { old: 'true\ntrue', today: 'false\ntrue' },
  async stage => {
    await stage.server()
    stage.write('tasks.js', 'export const one = () => 1')
    return outputOf(
      stage.script(`
    for (const connect of [undefined, process.env.CONCLAVE_CONNECT]) {
      const local = await conclave.startLocalCluster({ tasks: new URL('tasks.js', import.meta.url), nodes: 1, connect })
      console.log(String(local.connect === process.env.CONCLAVE_CONNECT))
      await local.close()
    }
    await new conclave.EmbeddedEngine(conclave.defaultDataFolder()).stop()`),
    )
  },
)

program(
  'adds a task for a node that cannot load its code',
  { old: 'dead', today: 'waiting' },
  async stage => {
    await stage.server()
    stage.write('data')
    stage.write(
      'tasks.js',
      "(await import('node:fs')).readFileSync('data'); export const exit = () => process.exit(1)",
    )
    const node = stage.script(
      "await conclave.joinCluster({ tasks: new URL('tasks.js', import.meta.url), slots: 1 }); console.log('joined')",
    )
    await printed(node, 'joined')
    rmSync(stage.path('data'))
    const queue = (await stage.connect()).queue('q', { defaults: { attempts: 1 } })
    await (await queue.add('exit')).result().catch(() => {})
    const task = await queue.add('exit')
    return eventually(async () => {
      const { state } = await task.info()
      return (state === 'dead' || (state === 'waiting' && node.stderr.includes('restart this node'))) && state
    })
  },
)

program('needs its child to shut down after SIGTERM to lock', { both: 'saved' }, async stage => {
  await stage.server()
  stage.write(
    'parent.cjs',
    `const child = require('node:child_process').spawn('cat', { stdio: ['pipe', 'inherit'] })
    process.on('SIGTERM', () => setTimeout(() => child.stdin.end('saved'), 500))
    console.error('running')`,
  )
  const guard = stage.conclave('lock /job -- node parent.cjs')
  await printed(guard, 'running')
  guard.signal('SIGTERM')
  await guard.ended
  return guard.stdout.trim()
})

program(
  'catches the ClosedError of a closed cluster',
  { both: [true, 'ClosedError', 'CLOSED'] },
  async stage => {
    await stage.server()
    const [{ ClosedError }, cluster] = [await stage.library(), await stage.connect()]
    await cluster.close()
    return cluster.status().catch(error => [error instanceof ClosedError, error.name, error.code])
  },
)
