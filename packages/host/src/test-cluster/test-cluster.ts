import {
  SkippingClock,
  type AnyTaskModule,
  type ClusterNode,
  type ClusterClient,
  type JoinOptions,
} from '@conclave/cluster'
import { realClock, UsageError, withoutRetired, type RetiredOptions } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { inMemoryServer, type InMemoryServer } from '@conclave/testing'
import { connectCluster, joinCluster } from '../connect/connect.ts'
import { TimeSkipper } from './time-skipper.ts'

const DEFAULT_SLOTS = 10
/** The sessions survive a pause in a debugger. */
const SESSION_TIMEOUT_MS = 600_000
/** The times of the queues must stay valid dates. */
const MAX_SKIP_MS = 100 * 366 * 24 * 3_600_000

/** The options of a node that the test cluster sets itself, or that would not suit several nodes in one process. */
const RESERVED = ['connect', 'platform', 'nodeId', 'port', 'closeOnSignal', 'maxStallMs'] as const

/** The options of `testCluster`. Those of `joinCluster` apply to each worker. A worker has 10 slots in one thread by default. */
export interface TestClusterOptions extends Omit<JoinOptions, (typeof RESERVED)[number]> {
  /** How many nodes run tasks. A further node leads. Default 1. */
  readonly workers?: number | undefined
}

/**
 * A cluster in the test's process. Its waits throw `TimeoutError` after `timeoutMs` of real time, which is 30,000 by default.
 * It keeps the outcomes of tasks, however much time it skips.
 */
export interface TestCluster<Tasks = AnyTaskModule> extends AsyncDisposable {
  /** Pass this to the code under test. */
  readonly cluster: ClusterClient<Tasks>
  /** For code that calls `connectCluster` or `joinCluster` itself. */
  readonly connect: string
  /** The first leader, and then the workers. */
  readonly nodes: readonly ClusterNode<Tasks>[]
  readonly server: InMemoryServer
  /** The time of the queues in milliseconds since 1970. It begins at `Date.now()`, and includes the skipped time. */
  readonly nowMs: number
  /** Resolves when no task of a queue runs or can start, and the subscribers in this process have handled all messages. It skips no time. */
  settle(options?: WaitOptions): Promise<void>
  /**
   * Lets this time pass for the queues. Each delay, backoff, sleep, timeout of an event and rate limit in this time ends in
   * order, also those that tasks begin on the way. Resolves when the cluster has settled.
   */
  skip(ms: number, options?: WaitOptions): Promise<void>
  /** Skips time until no task of a queue waits for a time. Throws `UsageError` if no node can run a task. */
  skipAll(options?: WaitOptions): Promise<void>
  /** Aborts the running tasks, and stops everything. */
  close(): Promise<void>
}

/**
 * Starts a real cluster in this process, on a server in memory. Task modules may be TypeScript. Fake timers do not affect
 * the cluster. Throws `UsageError` and `TaskModuleError`.
 *
 * @example
 * await using local = await testCluster({ tasks: new URL('./tasks.js', import.meta.url) })
 * const task = await local.cluster.queue('mails').add('remind', 'ada@example.com', { delayMs: 86_400_000 })
 * await local.skipAll()
 * console.log(await task.result())
 */
export async function testCluster<Tasks = AnyTaskModule>(
  options: TestClusterOptions & RetiredOptions<'connection' | 'testCluster'> = {},
): Promise<TestCluster<Tasks>> {
  const { workers = 1, ...given } = withoutRetired('connection', withoutRetired('testCluster', options))
  if (!Number.isInteger(workers) || workers < 1)
    throw new UsageError(`workers is ${workers}; it must be a whole number from 1`)
  const reserved = RESERVED.find(name => name in given)
  if (reserved !== undefined) throw new UsageError(`a test cluster has no option '${reserved}'`)
  // The server begins at the same time, also if the test has faked the date.
  const fakedMs = Date.now() - realClock.wallMs()
  const clock = new SkippingClock({ ...realClock, wallMs: () => realClock.wallMs() + fakedMs })
  const server = await inMemoryServer({ maxSessionTimeoutMs: SESSION_TIMEOUT_MS })
  const skipper = new TimeSkipper(clock, server.endpoint)
  const nodes: ClusterNode<Tasks>[] = []
  let cluster: ClusterClient<Tasks> | undefined
  const stop = async (): Promise<void> => {
    skipper.close()
    await cluster?.close({ timeoutMs: options.drainTimeoutMs ?? 0 })
    await Promise.all(nodes.map(node => node.close()))
    await server.close()
  }
  try {
    const { cluster: name, auth, sasl, tls, store, valueStore, logger, signal } = given
    const shared = {
      ...{ cluster: name, auth, sasl, tls, store, valueStore, logger, signal },
      ...(given.cron && { cron: given.cron }),
      connect: server.connectString,
      sessionTimeoutMs: given.sessionTimeoutMs ?? SESSION_TIMEOUT_MS,
      platform: { clock },
    }
    const node = { ...shared, drainTimeoutMs: given.drainTimeoutMs ?? 0 }
    // A leader without workers would wait for them before it ran a task itself.
    nodes.push(await joinCluster({ ...node, nodeId: 'leader', slots: 1, valuesFolder: given.valuesFolder }))
    cluster = await connectCluster(shared)
    // The leader begins to serve the queues at the first request. Until then, adds could take the inbox and its real time.
    await cluster.queue('any').stats({ signal })
    const { slots = Math.max(DEFAULT_SLOTS, given.threads ?? 0), threads = 1 } = given
    const joins = Array.from({ length: workers }, async (_, i) =>
      joinCluster<Tasks>({ ...given, ...node, nodeId: `worker-${i + 1}`, slots, threads }),
    )
    for (const joined of await Promise.allSettled(joins))
      if (joined.status === 'fulfilled') nodes.push(joined.value)
    await Promise.all(joins)
  } catch (error) {
    await stop()
    throw error
  }
  let stopping: Promise<void> | undefined
  const close = (): Promise<void> => (stopping ??= stop())
  return {
    cluster,
    connect: server.connectString,
    nodes,
    server,
    get nowMs() {
      return Math.floor(clock.wallMs() + clock.skippedMs)
    },
    settle: (wait = {}) => skipper.skip('settle', 0, wait),
    async skip(ms, wait = {}) {
      if (!(typeof ms === 'number' && ms >= 0 && ms <= MAX_SKIP_MS))
        throw new UsageError(`skip takes milliseconds from 0 to 100 years, not ${ms}; skipAll needs no time`)
      await skipper.skip('skip', ms, wait)
    },
    skipAll: (wait = {}) => skipper.skip('skipAll', Infinity, wait),
    close,
    [Symbol.asyncDispose]: close,
  }
}
