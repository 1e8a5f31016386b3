import { nodeClock } from '@conclave/core'
import type { ConnectTarget } from '@conclave/client'
import type { Moment, PastTree, TreeHistory } from '@conclave/gateway'
import { EmbeddedEngine } from '@conclave/launcher'
import { resolveTarget } from '@conclave/host/connect/connect'

const MINUTE_MS = 60_000

/** How far back the dashboard can go, in minutes. */
const MAX_MINUTES = 120

/** How often to look for new transactions, in milliseconds. */
const POLL_MS = 1_000

/** Reads earlier trees from the data folder of an embedded server. Begins when somebody first asks. */
export class FolderHistory implements TreeHistory {
  readonly #folder: string
  readonly #signal: AbortSignal
  /** By minute since the epoch, the oldest first. */
  readonly #moments = new Map<number, Moment>()
  #following: Promise<void> | undefined
  /** The tree that was read last: clients read it znode by znode. */
  #last: { readonly zxid: bigint; readonly tree: Promise<PastTree> } | undefined

  /** `signal` ends the reading. */
  constructor(folder: string, signal: AbortSignal) {
    this.#folder = folder
    this.#signal = signal
  }

  async moments(): Promise<readonly Moment[]> {
    await (this.#following ??= this.#follow())
    const { oldestTreeZxid } = await import('@conclave/server')
    const oldest = (await oldestTreeZxid(this.#folder)) ?? Infinity
    const first = nodeClock.wallMs() - MAX_MINUTES * MINUTE_MS
    return [...this.#moments.values()].filter(({ timeMs, zxid }) => timeMs >= first && zxid >= oldest)
  }

  treeAt(zxid: bigint): Promise<PastTree> {
    if (this.#last?.zxid === zxid) return this.#last.tree
    const tree = import('@conclave/server').then(({ readTreeAt }) => readTreeAt(this.#folder, Number(zxid)))
    this.#last = { zxid, tree }
    // Another attempt can succeed.
    tree.catch(() => (this.#last = undefined))
    return tree
  }

  /**
   * Resolves after catching up with the log, and then keeps following it. Without a readable log, there is no history.
   */
  async #follow(): Promise<void> {
    const { followLog } = await import('@conclave/server')
    await new Promise<void>(resolve => {
      followLog(this.#folder, ({ zxid, time }) => this.#count(BigInt(zxid), Date.parse(time)), {
        pollMs: POLL_MS,
        onCaughtUp: resolve,
        signal: this.#signal,
      }).then(resolve, () => {
        this.#moments.clear()
        resolve()
      })
    })
  }

  #count(zxid: bigint, timeMs: number): void {
    const minute = Math.floor(timeMs / MINUTE_MS)
    const changes = (this.#moments.get(minute)?.changes ?? 0) + 1
    this.#moments.set(minute, { timeMs: minute * MINUTE_MS, zxid, changes })
    if (this.#moments.size > MAX_MINUTES) this.#moments.delete(this.#moments.keys().next().value!)
  }
}

/** The history of an embedded server. Returns `undefined` for other servers. */
export function historyOf(connect: ConnectTarget | undefined, signal: AbortSignal): TreeHistory | undefined {
  const target = resolveTarget(connect)
  return target instanceof EmbeddedEngine ? new FolderHistory(target.folder, signal) : undefined
}
