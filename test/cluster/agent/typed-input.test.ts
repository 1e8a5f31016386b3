// Input that people type from habit, mostly from pm2.

import { availableParallelism } from 'node:os'
import { eventually, freePort } from '@conclave/testing'
import { Agent } from 'conclave'
import { expect, test } from 'vitest'
import { printed, Stage } from '../../support/stage.ts'

const WEB =
  "require('http').createServer((_,response)=>response.end('hello')).listen(process.env.PORT,'127.0.0.1')"

async function run(stage: Stage, line: string): Promise<string> {
  const command = stage.conclave(line)
  await command.ended
  return command.stdout + command.stderr
}

test('scale - a sign changes the present number, or both ends of a range', async () => {
  await using stage = new Stage()
  await stage.server()
  await printed(stage.conclave('up --name web -n 4 -- sleep 600'), 'Ctrl-C ends it')
  const cluster = await stage.connect()
  await eventually(async () => (await cluster.status()).programs[0]?.desired === 4)
  expect(await run(stage, 'scale --name web +2')).toContain('keeps 6 replicas')
  expect(await run(stage, 'scale --name web -5')).toContain('keeps 1 replica')
  expect(await run(stage, 'scale --name web -1')).toContain('from 1 to 0; it must be from 1')
  await cluster.scale({ min: 2, max: 8 }, { name: 'web' })
  expect(await run(stage, 'scale --name web -3')).toContain('keeps 1 to 5 replicas')
  expect(await run(stage, 'scale --name web --min +1 --max +2')).toContain('keeps 2 to 7 replicas')
  expect(await run(stage, 'scale --name web --max -1')).toContain('keeps 2 to 6 replicas')
  expect(await run(stage, 'scale --name web --min +5')).toContain(
    'from 2 to 7; it must be from 0 to the maximum',
  )
  expect(await run(stage, 'scale --name web max')).toContain(`keeps ${availableParallelism()} replica`)
  expect(await run(stage, 'scale --name api max')).toContain('hosts that run api, and there are none')
})

test('scale - a sign counts from the replicas that a stopped program would run', async () => {
  await using stage = new Stage()
  await stage.server()
  await printed(stage.conclave('up --name web -n 4 -- sleep 600'), 'Ctrl-C ends it')
  await run(stage, 'stop web')
  expect(await run(stage, 'scale --name web +2')).toMatch(/keeps 6 replicas.*web is stopped/s)
})

test('wording - a program has replicas, and its status keeps the lines about tasks', async () => {
  await using stage = new Stage()
  await stage.server()
  const up = stage.conclave('up -n 1 -- sleep 600')
  await printed(up, 'Ctrl-C ends it')
  const pid = Number(/is up \(pid (\d+)/.exec(up.stderr)![1])
  process.kill(pid, 'SIGKILL')
  await printed(up, `Replica 0 (pid ${pid}) has failed: it was killed`)
  await printed(up, 'as a replacement')
  expect(await run(stage, 'scale 1')).toContain('keeps 1 replica alive')
  await eventually(async () => expect(await run(stage, 'status')).toMatch(/ 1 replica\ntarget +1 replica\n/))
  const status = await run(stage, 'status')
  expect(status).not.toContain('node')
  expect(status).toMatch(/^leader +none\nworkers +0$.*^jobs +0$/ms)
})

test('agent - names the option for its number of replicas', async () => {
  const options = { connect: `127.0.0.1:${await freePort()}`, command: ['sleep', '600'] }
  await using misnamed = new Agent({ ...options, size: 1 })
  await expect(misnamed.start()).rejects.toThrow('an agent needs the option `nodes`')
  await using text = new Agent({ ...options, nodes: '2' })
  await expect(text.start()).rejects.toThrow("must be a whole number from 0, it is '2'")
})

test('up - takes -n max and --listen :PORT, and warns of a memory limit in bytes', async () => {
  await using stage = new Stage()
  await stage.server()
  const port = await freePort()
  const up = stage.conclave(`up -n max --listen :${port} --max-memory 10485760 -- node -e ${WEB}`)
  await printed(up, `The program is at http://127.0.0.1:${port}`)
  expect(up.stderr).toMatch(/--max-memory 10485760 limits nothing.*means megabytes/)
  expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe('hello')
  const cluster = await stage.connect()
  await eventually(async () => (await cluster.status()).programs[0]?.ready === availableParallelism())
})

test.for(['', '--name web '])('up - says that a target overrides %s-n', async name => {
  await using stage = new Stage()
  await stage.server()
  const first = stage.conclave(`up ${name}-n 1 -- sleep 600`)
  await printed(first, 'Ctrl-C ends it')
  await run(stage, `scale ${name}2`)
  await first.terminate()
  expect(first.stderr).not.toContain('scaling target')
  await printed(
    stage.conclave(`up ${name}-n 4 -- sleep 600`),
    `target of 2 for all machines takes precedence over -n 4; 'conclave scale ${name}--reset'`,
  )
})

test('up - starts 64 replicas', async () => {
  await using stage = new Stage()
  await stage.server()
  const agent = stage.own(new Agent({ connect: stage.connectString, nodes: 64, command: ['sleep', '600'] }))
  const waits: string[] = []
  agent.on('decision', ({ decision, reason }) => void (decision === 'wait' && waits.push(reason)))
  await agent.start()
  await eventually(() => agent.nodes().filter(({ pid }) => pid !== undefined).length === 64)
  expect(waits).toEqual([])
})

test('agent - its constructor takes listen', async () => {
  await using stage = new Stage()
  await stage.server()
  const port = await freePort()
  const options = { connect: stage.connectString, nodes: 1, command: ['node', '-e', WEB], listen: { port } }
  const agent = stage.own(new Agent(options))
  await agent.start()
  await eventually(() => agent.nodes()[0]?.state === 'up')
  expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe('hello')
})
