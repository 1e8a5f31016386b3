import { NoNodeError, type TransactionOp, type Watcher, type ZooKeeper } from '@conclave/client'
import type { Lease } from '@conclave/recipes'
import { Continuity } from './continuity.ts'
import { untilAnswered } from './until-answered.ts'

/**
 * The right to hand out tasks and to record results. It belongs to whoever has last written the znode of the first candidate:
 * the elected leader, or a stand-in. Users' code never holds it, and each write checks it. So it can move without a proof of
 * death.
 */
export type Office = Pick<Lease, 'fencingToken' | 'path' | 'check' | 'signal' | 'isHeld'>

/** Does the work of an office until its signal aborts. Resolves with the reason if the work has failed. */
export type OfficeWork = (office: Office) => Promise<unknown>

/**
 * Does the work of an elected leader. If a stand-in has taken the office, the leader takes it back, and starts the work again.
 * Resolves like the last call of `work`.
 */
export async function holdOffice(zk: ZooKeeper, lease: Lease, work: OfficeWork): Promise<unknown> {
  let start: TermStart | undefined = { path: lease.path, version: 0, fencingToken: lease.fencingToken }
  while (start !== undefined) {
    const term = new Term(zk, start, lease)
    const failure = await term.run(work)
    if (!term.wasTaken || !lease.isHeld()) return failure
    start = await claimOffice(zk, lease.path, lease.signal)
  }
  return undefined
}

/**
 * Takes the office from the first candidate, which is at `path`, and does the work until this znode changes or the signal aborts.
 * Resolves with `true` if the znode is gone, so that the office is vacant.
 */
export async function standIn(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  work: OfficeWork,
): Promise<boolean> {
  const start = await claimOffice(zk, path, signal)
  if (start === undefined) return !signal.aborted
  const term = new Term(zk, start, { signal, isHeld: () => !signal.aborted })
  await term.run(work)
  return term.isVacant
}

/** The write to the first candidate's znode that began a term. */
interface TermStart {
  readonly path: string
  readonly version: number
  readonly fencingToken: bigint
}

/** Returns `undefined` if the znode is gone, or the signal has aborted. */
async function claimOffice(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<TermStart | undefined> {
  const write = async (): Promise<TermStart> => {
    const { data } = await zk.getData(path, { signal })
    const { version, mzxid } = await zk.setData(path, data, { signal })
    return { path, version, fencingToken: mzxid }
  }
  try {
    return await untilAnswered(zk, write, signal)
  } catch (error) {
    if (error instanceof NoNodeError || signal.aborted) return undefined
    throw error
  }
}

/** One holder's time in the office. It ends when the znode changes, and with the right on which it rests. */
class Term implements Office {
  readonly fencingToken: bigint
  readonly path: string
  readonly check: TransactionOp
  /** Another node has written the znode. */
  wasTaken = false
  /** The znode is gone. */
  isVacant = false
  readonly #zk: ZooKeeper
  readonly #version: number
  readonly #right: Pick<Lease, 'signal' | 'isHeld'>
  readonly #over = new AbortController()
  readonly #end = (): void => this.#over.abort()
  readonly #onChange: Watcher = ({ type }) => this.#onLost(type === 'nodeDeleted')

  constructor(
    zk: ZooKeeper,
    { path, version, fencingToken }: TermStart,
    right: Pick<Lease, 'signal' | 'isHeld'>,
  ) {
    this.fencingToken = fencingToken
    this.path = path
    this.check = { op: 'check', path, expectedVersion: version }
    this.#zk = zk
    this.#version = version
    this.#right = right
  }

  get signal(): AbortSignal {
    return this.#over.signal
  }

  isHeld(): boolean {
    return this.#right.isHeld() && !this.signal.aborted
  }

  async run(work: OfficeWork): Promise<unknown> {
    const { signal } = this.#right
    signal.addEventListener('abort', this.#end)
    if (signal.aborted) this.#end()
    // The watch ends with the session.
    const off = this.#zk.on('state', ({ state }) => state === 'lost' && this.#end())
    // The watch notices this write like that of a stand-in, so the leader begins another term.
    using _ = new Continuity(this.#zk, this.check, this.signal, () =>
      claimOffice(this.#zk, this.path, this.signal),
    )
    void this.#watch()
    try {
      return await work(this)
    } finally {
      this.#end()
      off()
      signal.removeEventListener('abort', this.#end)
      this.#zk.forgetWatcher(this.path, this.#onChange)
    }
  }

  async #watch(): Promise<void> {
    const zk = this.#zk
    try {
      const read = (): ReturnType<ZooKeeper['getData']> => zk.getData(this.path, { watch: this.#onChange })
      const { stat } = await untilAnswered(zk, read, this.signal)
      if (stat.version !== this.#version) this.#onLost(false)
    } catch (error) {
      if (error instanceof NoNodeError) this.#onLost(true)
      else this.#end()
    }
  }

  #onLost(isVacant: boolean): void {
    if (this.signal.aborted) return
    this.isVacant = isVacant
    this.wasTaken = !isVacant
    this.#end()
  }
}
