import { execFileSync } from 'node:child_process'
import { eventually, freePort, killAtExit, TemporaryFolder, TestProcess } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { GeneratedEnsemble, PROGRAM } from './support/generated-ensemble.ts'
import { LARGE_LIMITS, SMALL_LIMITS } from './support/stated-limits.ts'
import {
  IS_FULL_SIZE,
  MAX_BYTES,
  MIB,
  noise,
  PATIENCE,
  pathOf,
  SCALE,
  Scene,
  times,
  until,
} from './support/scene.ts'

describe('limits on Apache, with the settings of ensemble init', { tags: ['apache-zookeeper'] }, () => {
  let ensemble: GeneratedEnsemble
  beforeAll(async () => void (ensemble = await GeneratedEnsemble.start()))
  afterAll(() => ensemble[Symbol.asyncDispose]())

  async function checkServers(what: string): Promise<number> {
    expect(ensemble.isAlive).toBe(true)
    const bytes = await ensemble.dataBytes()
    const figures = `${Math.round(bytes / MIB)} MiB of znodes, up to ${ensemble.peakHeapMib} MiB of heap so far`
    if (IS_FULL_SIZE) process.stderr.write(`${what}: ${figures}\n`)
    return bytes
  }

  test.for(Object.entries({ ...SMALL_LIMITS, ...(IS_FULL_SIZE && LARGE_LIMITS) }))(
    '%s - holds just below and above',
    async ([name, check]) => {
      await using scene = await Scene.start(ensemble.connect, { hasNode: !name.includes('inbox') })
      await check(scene)
      await checkServers(name)
    },
  )

  test('two full queues, of which each second task has ended, refuse adds and survive restarts', async () => {
    await using scene = await Scene.start(ensemble.connect)
    const queues = [await scene.queue('first'), await scene.queue('second')]
    const pairs = Math.floor(MAX_BYTES / 60_100) - 5
    const taskOf = (index: number) => ({
      task: 'ignore',
      input: noise(60_000),
      delayMs: index % 2 === 0 ? 86_400_000 : IS_FULL_SIZE ? 3_000 : 100,
    })
    await Promise.all(queues.map(queue => queue.addMany(times(2 * pairs, taskOf))))
    for (const queue of queues) await until(queue, ({ succeeded }) => succeeded === pairs)
    const hasty = scene.cluster.queue('first', { waitMs: 2_000 })
    await expect(hasty.addMany(times(20, () => taskOf(0)))).rejects.toMatchObject({
      cause: { code: 'QUEUE_FULL', message: expect.stringContaining(`its maxBytes of ${MAX_BYTES}`) },
    })
    expect(await (await scene.cluster.queue('small').add('echo', '待')).result()).toBe('待')
    expect(await checkServers('two full queues')).toBeLessThan(640 * MIB)
    if (IS_FULL_SIZE) await ensemble.restart(1)
    await scene.replaceNode()
    await until(queues[1]!, ({ delayed }) => delayed === pairs)
    await checkServers('after the restarts')
  })

  test('flows that record 240 kB wait for room, and all end', async () => {
    await using scene = await Scene.start(ensemble.connect)
    const queue = await scene.queue('flows')
    // A worker may hold all flows of a small queue in advance, and begin them before it hears that the queue is full.
    if (!IS_FULL_SIZE) await queue.configure({ concurrency: 8 })
    const count = Math.round(SCALE * 3_000)
    const flows = await queue.addMany(times(count, () => ({ task: 'hoard', input: 240_000 })))
    const full = await until(
      queue,
      ({ running, waiting, waitingForRoom }) => running === 0 && waiting === waitingForRoom,
    )
    expect(full.bytes).toBeLessThan(MAX_BYTES + (IS_FULL_SIZE ? MAX_BYTES / 8 + 32 * MIB : 24 * 240_000))
    expect(full.waitingForRoom).toBeGreaterThan(count / 3)
    await (await scene.cluster.queue('other').add('nap', { bytes: 240_000, ms: 1 })).result()
    await checkServers('a queue full of flows')
    await scene.replaceNode()
    // A full queue takes only the events that its flows wait for.
    const unsent = new Set(flows.map(({ id }) => id))
    await eventually(async () => {
      const { tasks } = await queue.list({ state: 'parked', limit: 1_000 })
      await Promise.all(
        tasks.filter(({ id }) => unsent.delete(id)).map(({ id }) => scene.cluster.task(id).send('go')),
      )
      return unsent.size === 0
    }, PATIENCE)
    expect(await until(queue, ({ bytes }) => bytes === 0)).toMatchObject({ succeeded: count, failed: 0 })
    await checkServers('after the flows')
  })

  test('a flow with a large input ends after 268 waits with long names have timed out', async () => {
    await using scene = await Scene.start(ensemble.connect)
    const queue = await scene.queue('flows')
    const flow = await queue.add('waitInVain', { count: 268, padding: noise(260_000) })
    expect(await flow.result()).toBe(268)
    // These adds cause folds.
    await queue.addMany(times(12, () => ({ task: 'ignore', input: noise(250_000) })))
    await scene.replaceNode()
    expect((await flow.info()).steps).toHaveLength(268)
  })

  test('addMany of a generator needs less memory than its inputs', async () => {
    await using scene = await Scene.start(ensemble.connect)
    const count = IS_FULL_SIZE ? 1_000_000 : 20_000
    const args = [pathOf('support/add-million.js'), ensemble.connect, scene.name, String(count)]
    await scene.queue('many')
    const producer = new TestProcess(process.execPath, ['--max-old-space-size=256', ...args])
    expect(await producer.ended, producer.stderr).toMatchObject({ code: 0 })
    const { length, peakMb } = JSON.parse(producer.stdout) as { length: number; peakMb: number }
    expect(length).toBe(count)
    expect(peakMb).toBeLessThan(600)
    await checkServers(`a producer with ${peakMb} MiB`)
  })
})

test(
  'limits on Apache - ensemble up takes large inputs and results',
  { tags: ['apache-zookeeper'] },
  async () => {
    const folder = new TemporaryFolder()
    const ensemble = (...args: string[]): string =>
      execFileSync(process.execPath, [PROGRAM, 'ensemble', ...args, '--data', folder.path], {
        stdio: 'pipe',
      }).toString()
    const status = () =>
      JSON.parse(ensemble('status', '--json')) as { connect: string; servers: { pid: number }[] }
    ensemble('up', '--port', String(await freePort()))
    const forget = status().servers.map(({ pid }) => killAtExit(pid))
    onTestFinished(async () => {
      ensemble('down')
      for (const each of forget) each()
      await folder.remove()
    })
    await using scene = await Scene.start(status().connect)
    const queue = scene.cluster.queue('large')
    const work = async (): Promise<void> => {
      for (let left = IS_FULL_SIZE ? 50 : 16; left > 0; left--) {
        const input = noise(200_000)
        expect((await (await queue.add('echo', input)).result()) === input).toBe(true)
      }
    }
    await Promise.all(Array.from({ length: 8 }, work))
  },
)
