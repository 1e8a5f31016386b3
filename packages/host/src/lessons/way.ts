import { once } from 'node:events'
import { JobFailedError, type AgentNode, type Distribution } from '@conclave/cluster'
import { deferred, orAborted } from '@conclave/core'
import type { WayView } from '@conclave/gateway'
import { builtModule } from '../base/built-module.ts'
import { connectCluster } from '../connect/connect.ts'
import { startLocalCluster, type LocalCluster } from '../local-cluster/local-cluster.ts'
import type * as Tasks from './lesson-tasks.ts'

/** A leader and two workers. */
const NODES = 3
const TASKS = 72

/** A small cluster that runs one job, and distributes its tasks in one way. */
export class Way {
  readonly #distribution: Distribution
  readonly #onChange: () => void
  readonly #tasks = new Array<WayView['tasks'][number]>(TASKS).fill('pending')
  #state: WayView['state'] = 'starting'
  #local: LocalCluster | undefined
  /** The process that led at the kill. */
  #firstLeader: number | undefined
  readonly #ready = deferred()

  constructor(distribution: Distribution, onChange: () => void) {
    this.#distribution = distribution
    this.#onChange = onChange
  }

  get view(): WayView {
    return {
      distribution: this.#distribution,
      state: this.#state,
      nodes: this.#nodes.map(node => ({
        state: node.state === 'up' ? this.#roleOf(node) : node.state === 'starting' ? 'starting' : 'dead',
        isReplacement: node.restarts > 0,
      })),
      tasks: this.#tasks,
    }
  }

  /** Every cluster elects a new leader. But with a fixed leader, the successor may not lead the job. */
  #roleOf({ role, pid }: AgentNode): 'leader' | 'worker' {
    const isFixed = this.#distribution === 'fixed-leader' && this.#firstLeader !== undefined
    return isFixed && pid !== this.#firstLeader ? 'worker' : role!
  }

  get #nodes(): readonly AgentNode[] {
    return this.#local?.agent.nodes() ?? []
  }

  /** Resolves when all nodes are up. */
  get ready(): Promise<void> {
    return this.#ready.promise
  }

  /** Starts the nodes, and the job when `start` resolves. Resolves or rejects when the signal aborts. */
  async run(dataDir: string, start: Promise<unknown>, signal: AbortSignal): Promise<void> {
    const cluster = this.#distribution
    await using local = await startLocalCluster({
      dataDir,
      cluster,
      nodes: NODES,
      slots: 1,
      tasks: builtModule('lessons/lesson-tasks'),
      signal,
    })
    this.#local = local
    const onNode = (): void => {
      if (this.#nodes.every(({ state }) => state === 'up')) this.#ready.resolve()
      this.#onChange()
    }
    local.agent.on('node', onNode)
    onNode()
    await orAborted(start, signal)
    await using connection = await connectCluster<typeof Tasks>({ connect: local.connect, cluster, signal })
    const inputs = this.#tasks.map((_, index) => index)
    const job = await connection.submit('rest', inputs, { distribution: this.#distribution, signal })
    try {
      for await (const { index, status } of job.outcomes({ signal })) {
        // With any distribution, only the first outcome shows that tasks have reached their workers.
        this.#state = 'running'
        this.#tasks[index] = status === 'succeeded' ? 'succeeded' : 'failed'
        this.#onChange()
      }
      this.#enter('finished')
    } catch (error) {
      if (!(error instanceof JobFailedError)) throw error
      this.#enter('failed')
    }
    if (!signal.aborted) await once(signal, 'abort')
  }

  get isRunning(): boolean {
    return this.#state === 'running' && this.#nodes.every(({ state }) => state === 'up')
  }

  /** Kills the leader and a worker, as if their machine had failed. */
  kill(): void {
    this.#firstLeader ??= this.#nodes.find(({ role }) => role === 'leader')?.pid
    for (const role of ['leader', 'worker']) {
      const node = this.#nodes.find(each => each.role === role)
      if (node?.pid !== undefined) process.kill(node.pid, 'SIGKILL')
    }
  }

  #enter(state: WayView['state']): void {
    this.#state = state
    this.#onChange()
  }
}
