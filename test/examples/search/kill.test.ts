import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { join } from 'node:path'
import {
  ApacheZooKeeper,
  eventually,
  temporaryFolder,
  TestProcess,
  type TemporaryFolder,
} from '@conclave/testing'
import {
  connectCluster,
  startLocalCluster,
  type Agent,
  type AgentNode,
  type Cluster,
  type LocalCluster,
} from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { collectFiles, toBatches } from '../../../examples/search/files.ts'
import type { Report } from '../../../examples/search/flow.ts'
import { mergeCounts, rank, type Hit } from '../../../examples/search/rank.ts'
import type { Batch, BatchCounts } from '../../../examples/search/tasks.ts'

/** The compiled tasks, because Node.js 20 cannot run TypeScript in a thread. */
const tasks = new URL('../../../examples/dist/search/tasks.js', import.meta.url)
const folder = fileURLToPath(new URL('../../../packages/server', import.meta.url))
const NODES = 4
const TERMS = ['leader', 'election', 'session']
const MAIN = fileURLToPath(new URL('../../../examples/dist/search/main.js', import.meta.url))

interface Outcome {
  readonly ranking: readonly Hit[]
  /** The indexes of the results in the order in which they were recorded. */
  readonly recorded: readonly number[]
}

interface Running {
  readonly agent: Agent
  readonly cluster: Cluster
}

let batches: Batch[]

beforeAll(async () => {
  const large = toBatches(folder, await collectFiles(folder), TERMS)
  // Use many small tasks, so that some are running and some are waiting whenever a process dies.
  batches = large.flatMap(({ paths, ...batch }) => {
    const few = Array.from({ length: Math.ceil(paths.length / 2) }, (_, i) => paths.slice(i * 2, i * 2 + 2))
    return few.map(paths => ({ ...batch, paths }))
  })
})

/** Runs the whole search. Calls `disturb` once, after a tenth of the tasks. Resolves when all nodes are back. */
async function search(running: Running, disturb: () => Promise<void> = async () => {}): Promise<Outcome> {
  const job = await running.cluster.submit('countTerms', batches)
  const recorded: number[] = []
  const counts: BatchCounts[] = []
  let disturbed: Promise<void> | undefined
  for await (const { index, value } of job.results()) {
    recorded.push(index)
    counts.push(value as BatchCounts)
    if (recorded.length > job.taskCount / 10) disturbed ??= disturb()
  }
  await disturbed
  await allNodesAreBack(running)
  return { ranking: rank(mergeCounts(counts)), recorded }
}

/** Waits until one node leads and all others are registered as workers. */
async function allNodesAreBack({ agent, cluster }: Running): Promise<void> {
  await eventually(
    async () => {
      const { leader, workers } = await cluster.status()
      const nodes = agent.nodes()
      const up = new Set(nodes.filter(({ state }) => state === 'up').map(({ nodeId }) => nodeId))
      return (
        up.size === NODES &&
        leader !== null &&
        up.has(leader.nodeId) &&
        workers.length === NODES - 1 &&
        workers.every(({ nodeId }) => up.has(nodeId) && nodeId !== leader.nodeId)
      )
    },
    { what: 'a leader and three workers' },
  )
}

async function leaderOf({ cluster }: Running): Promise<string> {
  return (await cluster.status()).leader!.nodeId
}

/** Kills the leader or a worker. Resolves to the dead node when it was replaced. */
async function kill({ agent }: Running, role: 'leader' | 'worker'): Promise<AgentNode> {
  const victim = await eventually(() => agent.nodes().find(node => node.state === 'up' && node.role === role))
  process.kill(victim.pid!, 'SIGKILL')
  await eventually(
    () => {
      const now = agent.nodes()[victim.place]!
      return now.state === 'up' && now.pid !== victim.pid
    },
    { what: `another node in place of the ${role}` },
  )
  return victim
}

/** Checks that another node leads, and that the replacement of the dead node is a worker. */
async function leaderIsAnother(running: Running, dead: AgentNode): Promise<void> {
  expect(await leaderOf(running)).not.toBe(dead.nodeId)
  expect(running.agent.nodes()[dead.place]!.role).toBe('worker')
}

const engines = [
  {
    name: 'the embedded server',
    tags: [],
    start: async () => {
      const data: TemporaryFolder = temporaryFolder()
      const folder = join(data.path, 'data with spaces')
      const pid = (): number =>
        (JSON.parse(readFileSync(join(folder, 'conclave-server.json'), 'utf8')) as { pid: number }).pid
      return {
        connect: `embedded:${folder}`,
        pid,
        close: async () => {
          process.kill(pid(), 'SIGTERM')
          await data.remove()
        },
      }
    },
  },
  {
    name: 'Apache ZooKeeper',
    tags: ['apache-zookeeper'],
    start: async () => {
      const server = await ApacheZooKeeper.start()
      return { connect: server.connectString, pid: () => server.pid, close: () => server.close() }
    },
  },
]

for (const { name, tags, start } of engines) {
  describe(`search on ${name}`, { tags }, () => {
    let engine: Awaited<ReturnType<typeof start>>
    let local: LocalCluster
    let running: Running
    let undisturbed: Outcome

    beforeAll(async () => {
      engine = await start()
      const { connect } = engine
      local = await startLocalCluster({ connect, nodes: NODES, tasks, sessionTimeoutMs: 30_000 })
      running = { agent: local.agent, cluster: await connectCluster({ connect }) }
      await allNodesAreBack(running)
      undisturbed = await search(running)
    })
    afterAll(async () => {
      await running.cluster.close()
      await local.close()
      await engine.close()
    })

    function expectSame({ ranking, recorded }: Outcome): void {
      expect([...recorded].sort((a, b) => a - b)).toEqual([...batches.keys()])
      expect(ranking).toEqual(undisturbed.ranking)
    }

    test('undisturbed - the result is complete, and each task is recorded once', () => {
      expectSame(undisturbed)
      expect(undisturbed.ranking.length).toBeGreaterThan(20)
    })

    test('the leader is killed - the same ranking, another leader, the dead node back as a worker', async () => {
      let dead: AgentNode
      expectSame(await search(running, async () => void (dead = await kill(running, 'leader'))))
      await leaderIsAnother(running, dead!)
    })

    test('a worker is killed - the same ranking, the same leader', async () => {
      const leader = await leaderOf(running)
      expectSame(await search(running, async () => void (await kill(running, 'worker'))))
      expect(await leaderOf(running)).toBe(leader)
    })

    test('the leader and a worker are killed at once - the same ranking, another leader', async () => {
      let dead: AgentNode
      const killBoth = async (): Promise<void> => {
        ;[dead] = await Promise.all([kill(running, 'leader'), kill(running, 'worker')])
      }
      expectSame(await search(running, killBoth))
      await leaderIsAnother(running, dead!)
    })

    test('the submitter of the flow is killed, and then the leader - the same ranking', async () => {
      const queue = running.cluster.queue('searches')
      // The search must not be over before its submitter is dead.
      await queue.pause()
      const flags = ['--connect', engine.connect, '--dir', folder, '--query', TERMS.join(' '), '--top', '20']
      const submitter = new TestProcess(process.execPath, [MAIN, ...flags], { name: 'the submitter' })
      const id = await eventually(() => /queues result (\S+) --connect/.exec(submitter.stdout)?.[1])
      submitter.signal('SIGKILL')
      expect(await submitter.ended).toEqual({ code: null, signal: 'SIGKILL' })
      const task = running.cluster.task<Report>(id)
      await queue.resume()
      await eventually(async () => (await task.info()).steps.length > 0)
      await kill(running, 'leader')
      const { ranking } = undisturbed
      expect(await task.result()).toMatchObject({ hits: ranking.slice(0, 20), matching: ranking.length })
      await allNodesAreBack(running)
    })

    // Processes that need the embedded server restart it. Apache ZooKeeper must be restarted by others.
    if (name === 'the embedded server') {
      test('the coordination server is killed - it restarts on its data, and the ranking is the same', async () => {
        const before = engine.pid()
        expectSame(await search(running, async () => void process.kill(before, 'SIGKILL')))
        expect(engine.pid()).not.toBe(before)
      })

      test('the leader and the coordination server are killed at once - the same ranking, another leader', async () => {
        let dead: AgentNode
        const killBoth = async (): Promise<void> => {
          process.kill(engine.pid(), 'SIGKILL')
          dead = await kill(running, 'leader')
        }
        expectSame(await search(running, killBoth))
        await leaderIsAnother(running, dead!)
      })
    }
  })
}
