import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventually, TemporaryFolder } from '@conclave/testing'
import { connectCluster, joinCluster, type Cluster, type QueuedTask, type QueueStats } from 'conclave'
import { type BackupInfo } from 'conclave/cluster'
import { expect, test } from 'vitest'
import { apacheZooKeeper, embeddedServer } from '../../support/engines.ts'
import { BIN } from '../../support/conclave.ts'

const NODE = {
  tasks: new URL('../support/restore-tasks.js', import.meta.url),
  slots: 32,
  threads: 1,
  drainTimeoutMs: 0,
}

/** The heap is too small for the data. */
async function conclave(...words: string[]): Promise<BackupInfo> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--max-old-space-size=48',
    BIN,
    ...words,
    '--json',
  ])
  return JSON.parse(stdout) as BackupInfo
}

/** Adds tasks as fast as the cluster takes them. Each batch makes the leader fold. */
class Load {
  /** The id and the result of each add that has resolved. */
  readonly adds: [id: string, result: unknown][] = []
  readonly #running: Promise<unknown>
  #isOver = false

  constructor(cluster: Cluster) {
    const repeat = async (add: (serial: number) => Promise<[QueuedTask, unknown][]>): Promise<void> => {
      for (let serial = 0; !this.#isOver; serial++) {
        const added = await add(serial)
        this.adds.push(...added.map(([{ id }, result]): [string, unknown] => [id, result]))
        await added.at(-1)![0].result()
      }
    }
    const bulk = Array.from({ length: 100 }, () => ({
      task: 'lengthOf',
      input: randomBytes(6_000).toString('hex'),
    }))
    const flows = cluster.queue('flows')
    this.#running = Promise.all([
      repeat(async () => (await cluster.queue('bulk').addMany(bulk)).map(task => [task, 12_000])),
      repeat(async serial => [[await flows.add('maps', serial), serial + 1]]),
      repeat(async () => [[await flows.add('lengthOf', 'x'.repeat(300_000)), 300_000]]),
    ])
  }

  stop(): Promise<unknown> {
    this.#isOver = true
    return this.#running
  }
}

for (const { from, to } of [
  { from: embeddedServer, to: apacheZooKeeper },
  { from: apacheZooKeeper, to: embeddedServer },
])
  test(
    `backup at full speed - from ${from.name} to ${to.name}, each resolved add and each scheduled run is there once`,
    { tags: ['apache-zookeeper'] },
    async () => {
      await using folder = new TemporaryFolder()
      const [file, valuesFolder] = [join(folder.path, 'backup'), folder.path]
      await using source = await from.start()
      await using target = await to.start()
      let adds: Load['adds']
      {
        await using node = await joinCluster({ ...NODE, connect: source.connectString, valuesFolder })
        const { cluster } = node
        await cluster.queue('ticks').pause()
        await cluster.schedule('tick', '* * * * * *', 'echo', 1, { queue: 'ticks' })
        await cluster.queue('backlog').pause()
        const backlog = Array.from({ length: 1_000 }, () => ({
          task: 'echo',
          input: randomBytes(45_000).toString('base64'),
        }))
        await cluster.queue('backlog').addMany(backlog)
        const load = new Load(cluster)
        await eventually(() => load.adds.length > 500, { what: 'the load' })
        adds = [...load.adds]
        const saved = await conclave('backup', file, '--connect', source.connectString)
        await load.stop()
        expect(saved).toMatchObject({ schedules: 1, hasQueues: true })
        expect(saved.bytes).toBeGreaterThan(45e6)
      }
      await conclave(
        'restore',
        file,
        '--connect',
        target.connectString,
        '--cluster',
        'copy',
        '--values-folder',
        valuesFolder,
      )
      await using cluster = await connectCluster({ connect: target.connectString, cluster: 'copy' })
      await using _ = await joinCluster({
        ...NODE,
        connect: target.connectString,
        cluster: 'copy',
        valuesFolder,
      })
      expect(await Promise.all(adds.map(([id]) => cluster.task(id).result()))).toEqual(
        adds.map(([, result]) => result),
      )
      for (const name of ['bulk', 'flows']) {
        const hasEnded = async (): Promise<QueueStats | false> => {
          const stats = await cluster.queue(name).stats()
          return stats.succeeded + stats.failed === stats.added && stats
        }
        expect(await eventually(hasEnded, { what: `the end of all ${name}` })).toMatchObject({ failed: 0 })
      }
      expect(await cluster.queue('backlog').stats()).toMatchObject({ added: 1_000, succeeded: 0 })
      // The next run waits for the first, which the schedule and the queue must agree on.
      const [tick] = await cluster.schedules.list()
      expect((await cluster.queue('ticks').list()).tasks.map(({ id }) => id)).toEqual([tick!.lastTaskId])
    },
  )
