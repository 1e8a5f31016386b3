import type { LeaderMessage, PoolIntroduction } from '../../base/link/messages.ts'
import type { NodeReport, ServedQueue } from '../../base/members/node-report.ts'
import type { LinkToLeader } from '../../run/assignments.ts'
import { Pool, type PoolHome, type PoolSpec } from './pool.ts'

/** The pools of a node, and the link that they share. */
export class Pools {
  readonly #home: PoolHome
  readonly #pools = new Map<string, Pool>()
  /**
   * The pools that the registry does not show yet. They must get no task, because a new leader learns from
   * the registry which queues an absent worker serves.
   */
  readonly #unpublished = new Set<Pool>()
  #leader: { readonly link: LinkToLeader; readonly fencingToken: bigint } | undefined

  constructor(home: PoolHome) {
    this.#home = home
  }

  get all(): Pool[] {
    return [...this.#pools.values()]
  }

  get(name: string): Pool | undefined {
    return this.#pools.get(name)
  }

  /** Absent without pools. */
  get descriptions(): ServedQueue[] | undefined {
    return this.#pools.size === 0 ? undefined : this.all.map(pool => pool.description)
  }

  report(): Pick<NodeReport, 'queues' | 'busySlots' | 'queuedTasks'> {
    const queues = this.all.map(({ description, load }) => ({ ...description, busySlots: load.busySlots }))
    return {
      queues: queues.length === 0 ? undefined : queues,
      busySlots: queues.reduce((sum, { busySlots }) => sum + busySlots, 0),
      queuedTasks: this.all.reduce((sum, { load }) => sum + load.queued, 0),
    }
  }

  /** Throws `TaskModuleError`. */
  async open(spec: PoolSpec): Promise<Pool> {
    const pool = new Pool(spec, this.#home)
    try {
      await pool.start()
    } catch (error) {
      await pool.close()
      throw error
    }
    this.#pools.set(pool.name, pool)
    this.#unpublished.add(pool)
    void this.#home.onChange().then(() => this.#unpublished.delete(pool) && this.#announce(pool))
    return pool
  }

  /** The pool's tasks go to other workers, and their attempts count as lost. */
  loseTasks(pool: Pool): void {
    pool.loseTasks()
    this.#announce(pool)
  }

  async close(pool: Pool): Promise<void> {
    if (this.#pools.get(pool.name) !== pool) return
    this.#pools.delete(pool.name)
    this.#unpublished.delete(pool)
    void this.#home.onChange()
    await pool.close()
  }

  onLeader(link: LinkToLeader, fencingToken: bigint): PoolIntroduction[] {
    this.#leader = { link, fencingToken }
    return this.#published.map(pool => pool.introduce(link, fencingToken))
  }

  onOpen(): void {
    if (this.#leader !== undefined) for (const { assignments } of this.#published) assignments.onOpen()
  }

  onMessage(link: LinkToLeader, message: LeaderMessage, lines: readonly string[]): void {
    if (link === this.#leader?.link) this.#pools.get(message.pool!)?.onMessage(message, lines)
  }

  /** Without `link`, forgets any link. */
  onUnlinked(link: LinkToLeader | undefined = this.#leader?.link): void {
    if (link !== this.#leader?.link) return
    this.#leader = undefined
    for (const pool of this.all) pool.onUnlinked()
  }

  get #published(): Pool[] {
    return this.all.filter(pool => !this.#unpublished.has(pool))
  }

  #announce(pool: Pool): void {
    if (this.#leader === undefined) return
    const { link, fencingToken } = this.#leader
    link.send({ type: 'poolOpened', introduction: pool.introduce(link, fencingToken) })
    pool.assignments.onOpen()
  }
}
