// `QueueRepair` collects the damage that loads and reads find. The `ObjectCensus` looks for missing objects
// in the background. `named-objects.ts` tells which objects the ledger needs, and what their loss costs.

import type { Watcher } from '@conclave/client'
import { isRecord, parseJson } from '@conclave/core'
import { applyFenced } from '../../../base/znodes/apply-fenced.ts'
import {
  damageOf,
  decodeLosses,
  encodeDamage,
  isZnodeOf,
  keepCopy,
  MAX_LISTED,
  MISSING,
  type Damage,
  type Loss,
} from '../../../base/znodes/damage.ts'
import type { Term } from '../../../base/znodes/duty.ts'
import { ignoring } from '../../../base/znodes/ignoring.ts'
import { untilAnswered } from '../../../base/znodes/until-answered.ts'
import { LOST } from '../../model/lost.ts'

/** The content of the znode `repair`. A command writes the paths, and the leader adds its answer. */
export interface RepairRequest {
  readonly paths: readonly string[]
  /** What the leader had to give up. It has written the other records again from its memory. */
  readonly givenUp?: readonly Damage[]
  /** Those of the paths whose objects are back in the store. */
  readonly intact?: readonly string[]
}

/** Makes the queues independent of these records. Resolves to the paths of objects that prove intact. */
type SetAside = (paths: readonly string[]) => Promise<ReadonlySet<string>>

export function decodeRepair(data: Uint8Array | null): RepairRequest | undefined {
  const value = parseJson(data)
  return isRecord(value) && Array.isArray(value['paths']) ? (value as unknown as RepairRequest) : undefined
}

/** Logs and publishes the damaged records of the queues, and answers `conclave repair`. */
export class QueueRepair {
  readonly #term: Term
  readonly #signal: AbortSignal
  readonly #setAside: SetAside
  readonly #onChange: Watcher = () => this.#enqueue(() => this.#answer())
  readonly #known = new Map<string, Loss>()
  #work: Promise<void> = Promise.resolve()
  #isPublishPlanned = false
  /** An earlier publication would replace the list of the last term before `announce` has read it. */
  #hasAnnounced = false

  /** `signal` aborts when the term ends. */
  constructor(term: Term, signal: AbortSignal, setAside: SetAside) {
    this.#term = term
    this.#signal = signal
    this.#setAside = setAside
    signal.addEventListener('abort', () => term.zk.forgetWatcher(term.layout.repair, this.#onChange))
  }

  /** Recreates missing znodes. It recreates `head` and `log` only if a fold follows to fill them. */
  async restoreFolders(isBeforeFold: boolean): Promise<void> {
    const { zk, layout, lease, logger } = this.#term
    const { root, head, log, keeper, producers, pages, inbox } = layout.queues
    const { children } = await untilAnswered(zk, () => zk.getChildren(root), this.#signal)
    for (const path of [keeper, producers, pages, inbox, ...(isBeforeFold ? [head, log] : [])]) {
      if (children.includes(path.slice(root.length + 1))) continue
      await applyFenced(zk, lease.check, [{ op: 'create', path }]).catch(ignoring('NODE_EXISTS'))
      if (path === inbox) this.report({ path, problem: MISSING, ...LOST.inbox })
      else logger.log('warn', 'a missing znode of the queues is created again', { path })
    }
  }

  /**
   * Resolves when the damage that a load has found is published, with copies of its records. What a fold has
   * dropped stays in the list, because no load finds it again.
   */
  announce(found: readonly Loss[], listedPages: readonly number[]): Promise<void> {
    const { layout } = this.#term
    for (const damage of found) this.#note(damage)
    this.#enqueue(async () => {
      const earlier = decodeLosses((await this.#read(layout.damage)) ?? null)
      const listed = new Set(listedPages.map(number => layout.queues.page(number)))
      for (const damage of earlier)
        if (!listed.has(damage.path) && damage.stops !== 'all' && damage.isUnreadable !== true)
          this.#note(damage)
      this.#hasAnnounced = true
      if (earlier.length + this.#known.size > 0) await this.#publish()
    })
    return this.#work
  }

  /** Begins to answer requests. */
  start(): void {
    this.#enqueue(() => this.#answer())
  }

  report(damage: Loss): void {
    // A read can outlast its term, and the next leader may have merged and deleted the object.
    if (!this.#signal.aborted && this.#note(damage)) this.#publishSoon()
  }

  /**
   * Withdraws the report about an object that is readable or unused. With `isOutdated`, it withdraws only a
   * report that passes this test.
   */
  withdraw(path: string, isOutdated: (loss: Loss) => boolean = () => true): void {
    const known = this.#known.get(path)
    if (known === undefined || !isOutdated(known)) return
    this.#known.delete(path)
    this.#publishSoon()
  }

  /** Whether an earlier load has reported a znode that no repair has set aside. */
  async hasDamagedZnode(): Promise<boolean> {
    const { layout } = this.#term
    return decodeLosses((await this.#read(layout.damage)) ?? null).some(({ path }) => isZnodeOf(layout, path))
  }

  #note(loss: Loss): boolean {
    const { path, problem, lost } = loss
    if (this.#known.has(path)) return false
    this.#known.set(path, loss)
    const message =
      loss.isUnreadable === true
        ? 'an object of the store cannot be read, so its tasks wait'
        : "a record of the queues is damaged; 'conclave repair' sets it aside"
    this.#term.logger.log('error', message, { path, problem, lost })
    // The next fold deletes the record.
    this.#enqueue(() => keepCopy(this.#term, path, this.#signal))
    return true
  }

  #publishSoon(): void {
    if (this.#isPublishPlanned || !this.#hasAnnounced) return
    this.#isPublishPlanned = true
    this.#enqueue(() => {
      this.#isPublishPlanned = false
      return this.#publish()
    })
  }

  async #publish(): Promise<void> {
    const { zk, layout, lease } = this.#term
    const data = encodeDamage([...this.#known.values()])
    await untilAnswered(zk, () => zk.ensurePath(layout.damage), this.#signal)
    await applyFenced(zk, lease.check, [{ op: 'setData', path: layout.damage, data }])
  }

  async #answer(): Promise<void> {
    const { zk, layout, lease, logger } = this.#term
    const stat = await untilAnswered(
      zk,
      () => zk.exists(layout.repair, { watch: this.#onChange }),
      this.#signal,
    )
    const request = stat === null ? undefined : decodeRepair((await this.#read(layout.repair)) ?? null)
    if (request === undefined || request.givenUp !== undefined) return
    const known = [...this.#known.values()].filter(({ isUnreadable }) => isUnreadable !== true)
    const paths = [...request.paths, ...known.map(({ path }) => path)]
    const intact = await this.#setAside(paths)
    for (const { path } of known) this.#known.delete(path)
    logger.log('warn', 'damaged records of the queues are set aside', { records: new Set(paths).size })
    await this.#publish()
    const data = JSON.stringify({
      paths: [],
      givenUp: known
        .filter(({ path }) => !intact.has(path))
        .slice(0, MAX_LISTED)
        .map(damageOf),
      intact: request.paths.filter(path => intact.has(path)),
    } satisfies RepairRequest)
    // The command may have given up, and another may have asked since.
    if ((await untilAnswered(zk, () => zk.exists(layout.repair), this.#signal))?.czxid !== stat!.czxid) return
    // The command may not have waited.
    await applyFenced(zk, lease.check, [{ op: 'setData', path: layout.repair, data }]).catch(
      ignoring('NO_NODE'),
    )
  }

  async #read(path: string): Promise<Buffer | null | undefined> {
    const { zk } = this.#term
    return (await untilAnswered(zk, () => zk.getData(path), this.#signal).catch(ignoring('NO_NODE')))?.data
  }

  #enqueue(step: () => Promise<void>): void {
    this.#work = this.#work
      .then(() => (this.#signal.aborted ? undefined : step()))
      .catch((error: unknown) => void (this.#signal.aborted || this.#term.onFailure(error)))
  }
}
