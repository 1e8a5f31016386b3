import { EmbeddedServer } from '@conclave/server'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, EmbeddedEngine, TaskCancelledError } from 'conclave'
import { expect, test } from 'vitest'
import { conclave } from './support/command.ts'

test('embedded - queues are read and changed while no worker runs', async () => {
  await using folder = temporaryFolder()
  const [connect, engine] = [`embedded:${folder.path}`, new EmbeddedEngine(folder.path)]
  await using _ = { [Symbol.asyncDispose]: () => engine.stop() }
  {
    await using cluster = await connectCluster({ connect })
    const queue = cluster.queue('q')
    const [, second] = [await queue.add('run', 1), await queue.add('run', 2)]
    expect(await second.cancel()).toBe(true)
    expect((await queue.list({ state: 'waiting' })).tasks).toMatchObject([{ input: 1 }])
    await eventually(async () => (await cluster.status()).leader === null)
    await expect(second.result()).rejects.toThrow(TaskCancelledError)
    await cluster.queue('other').work(() => {}, { port: await freePort() })
  }
  await engine.stop()
  expect((await conclave(['queues', 'tasks', 'q', '--connect', connect])).output).toContain('waiting')
})

test('lead - a process without a worker serves the queues, also to others', async () => {
  await using folder = temporaryFolder()
  await using server = await EmbeddedServer.start({ dataDir: folder.path, port: 0 })
  const [connect, port] = [server.connectString, await freePort()]
  await using other = await connectCluster({ connect })
  await other.queue('q').add('run')
  await expect(other.queue('q').count({ timeoutMs: 500 })).rejects.toMatchObject({ code: 'NO_QUEUE_LEADER' })
  for (const lead of [true, { port }]) {
    await using web = await connectCluster({ connect, lead })
    expect([await web.queue('q').count(), await other.queue('q').count()]).toEqual([1, 1])
    expect((await web.status()).leader!.endpoint.port === port).toBe(lead !== true)
  }
})

test.each([
  ['production', undefined, 1],
  ['production', 'embedded:', 0],
  ['development', undefined, 0],
])(
  'connect - with NODE_ENV=%s and the target %s, a private server gives %i warnings',
  async (NODE_ENV, target, warnings) => {
    const connect = `await ZooKeeper.connect(${JSON.stringify(target)}, { signal: AbortSignal.abort() }).catch(() => {});`
    const program = `import { ZooKeeper } from 'conclave'; ${connect.repeat(2)}`
    const child = new TestProcess(process.execPath, ['--no-warnings', '--input-type=module', '-e', program], {
      env: { NODE_ENV },
      cwd: import.meta.dirname,
    })
    expect((await child.ended).code).toBe(0)
    expect(child.stderr.match(/ITS OWN LOCKS.*'embedded:'/g) ?? []).toHaveLength(warnings)
  },
)
