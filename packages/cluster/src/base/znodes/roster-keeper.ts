import { ANY_VERSION, MultiError, type TransactionOp, type Watcher } from '@conclave/client'
import { messageOf, type Timer } from '@conclave/core'
import { MAX_LISTED, type Damage } from './damage.ts'
import type { Duty, Term } from './duty.ts'
import { ignoring } from './ignoring.ts'
import { listPaths } from './requests.ts'
import { untilAnswered } from './until-answered.ts'
import { identityDamage } from './cluster-id.ts'
import { sealSecret, secretDamage } from './secret-seal.ts'
import { isConfirmed, isLost, lossOf, readRoster, removeEntry, singlesOf } from './roster.ts'

/** The entries of all jobs from this period share one write, so that short jobs cost nothing. */
const GATHER_MS = 100
const ENTRIES_PER_WRITE = 100
/**
 * The pause between two looks at the schedules, per 100 schedules. Each look lists all schedules, so a
 * growing pause keeps the share of time for looks small.
 */
const PAUSE_MS_PER_100_SCHEDULES = 100

/** The leader's duty to the roster. It enters jobs and schedules, and logs and publishes those that are lost. No task waits for it. */
export class RosterKeeper implements Duty {
  readonly #term: Term
  readonly #onSettings: Watcher = () => this.#enterSettingsSoon()
  readonly #onSealed: Watcher = () => this.#enqueue(() => this.#checkSealed())
  /** The paths that have entries, and those of them whose records are missing. */
  readonly #entered = new Set<string>()
  #lost: readonly string[] = []
  /** The damage to the secret, and to the name of the folder of values. */
  #changed: readonly Damage[] = []
  /** The changes since the last write: the version of each record that exists, and the records that may be gone. */
  readonly #present = new Map<string, number>()
  readonly #gone = new Set<string>()
  /** The jobs that this leader is removing. */
  readonly #leaving = new Set<string>()
  #work: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  #settingsTimer: Timer | undefined
  #settingsPauseMs = 0
  #isClosed = false

  constructor(term: Term) {
    this.#term = term
  }

  /** Call this before the first job is reported. */
  start(): void {
    const { zk, layout } = this.#term
    this.#enqueue(async () => {
      const [entries, jobs] = await Promise.all([readRoster(this.#term), listPaths(zk, layout.jobs)])
      for (const path of entries) this.#entered.add(path)
      const found = new Set(jobs)
      const wasPublished = ((await zk.exists(layout.roster))?.dataLength ?? 0) > 0
      await this.#check(
        entries.filter(path => !found.has(path)),
        wasPublished,
      )
      await this.#enterSettings()
    })
    this.#enqueue(() => this.#checkSealed())
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#settingsTimer?.cancel()
    const { zk, layout } = this.#term
    for (const path of [layout.schedules, ...singlesOf(layout)]) zk.forgetWatcher(path, this.#onSettings)
    for (const path of [layout.secret, layout.values]) zk.forgetWatcher(path, this.#onSealed)
  }

  /** A job is submitted or over, and its record has this version. */
  onPresent(path: string, version: number): void {
    if (this.#isClosed || this.#leaving.has(path)) return
    this.#present.set(path, version)
    this.#writeSoon()
  }

  /** A job is gone, or its record is unreadable. */
  onGone(path: string): void {
    if (this.#isClosed) return
    this.#present.delete(path)
    this.#leaving.delete(path)
    this.#gone.add(path)
    this.#writeSoon()
  }

  /** Resolves when the job has no entry, and gets none. Never rejects. */
  release(path: string): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    this.#present.delete(path)
    this.#leaving.add(path)
    this.#enqueue(async () => {
      if (this.#entered.has(path)) await removeEntry(this.#term, path)
      this.#entered.delete(path)
    })
    return this.#work
  }

  #writeSoon(): void {
    const write = (): void => {
      this.#timer = undefined
      this.#enqueue(() => this.#enterJobs())
    }
    this.#timer ??= this.#term.platform.clock.setTimer(GATHER_MS, write, { unref: true })
  }

  async #enterJobs(): Promise<void> {
    const [gone, present] = [[...this.#gone], [...this.#present]]
    this.#gone.clear()
    this.#present.clear()
    const suspects = gone.filter(path => this.#entered.has(path))
    await this.#check(
      suspects,
      present.some(([path]) => this.#lost.includes(path)),
    )
    await this.#enter(present.filter(([path]) => !this.#entered.has(path) && !this.#leaving.has(path)))
  }

  #enterSettingsSoon(): void {
    const enter = (): void => {
      this.#settingsTimer = undefined
      this.#enqueue(() => this.#enterSettings())
    }
    if (this.#settingsPauseMs === 0) return enter()
    this.#settingsTimer ??= this.#term.platform.clock.setTimer(this.#settingsPauseMs, enter, { unref: true })
  }

  /** Enters the schedules and the single records. */
  async #enterSettings(): Promise<void> {
    const { zk, layout } = this.#term
    await zk.exists(layout.schedules, { watch: this.#onSettings })
    const singles = singlesOf(layout)
    const [records, singleEntries, schedules, entries] = await Promise.all([
      Promise.all(singles.map(path => zk.exists(path, { watch: this.#onSettings }))),
      Promise.all(singles.map(path => zk.exists(layout.entryOf(path)))),
      listPaths(zk, layout.schedules, this.#onSettings),
      listPaths(zk, layout.entryOf(layout.schedules)),
    ])
    this.#settingsPauseMs = PAUSE_MS_PER_100_SCHEDULES * Math.floor(schedules.length / 100)
    const found = new Set([...schedules, ...singles.filter((_, at) => records[at] !== null)])
    const entered = new Set(entries.map(entry => layout.root + entry.slice(layout.roster.length)))
    for (const [at, path] of singles.entries()) if (singleEntries[at] !== null) entered.add(path)
    await this.#check(
      [...entered].filter(path => !found.has(path) || path === layout.queues.root),
      this.#lost.some(path => found.has(path)),
    )
    await this.#enter([...found].filter(path => !entered.has(path)).map(path => [path, ANY_VERSION]))
    if (found.has(layout.queues.root)) await this.#confirmQueues()
  }

  async #confirmQueues(): Promise<void> {
    const { zk, layout, lease } = this.#term
    const path = layout.entryOf(layout.queues.root)
    const entry = await zk.exists(path)
    if (entry === null || isConfirmed(entry)) return
    await zk.multi([
      lease.check,
      { op: 'delete', path },
      { op: 'create', path },
      { op: 'setData', path, data: null },
    ])
  }

  async #checkSealed(): Promise<void> {
    const { zk, layout, logger } = this.#term
    await Promise.all([layout.secret, layout.values].map(path => zk.exists(path, { watch: this.#onSealed })))
    await sealSecret(this.#term)
    const before = this.#changed
    this.#changed = [...(await secretDamage(this.#term)), ...(await identityDamage(this.#term))]
    for (const damage of this.#changed.filter(({ path }) => !before.some(each => each.path === path)))
      logger.log('error', "a record is damaged; 'conclave repair' replaces it", { ...damage })
    if (before.length + this.#changed.length > 0) await this.#check([], true)
  }

  /** Logs and publishes which of these records are lost. `isOutdated`: the published list may name a record that is back. */
  async #check(suspects: readonly string[], isOutdated: boolean): Promise<void> {
    const { zk, layout, lease, logger } = this.#term
    const onlyLost = async (paths: readonly string[]): Promise<string[]> => {
      const lost: string[] = []
      for (const path of paths) if (await isLost(this.#term, path)) lost.push(path)
      return lost
    }
    const found = await onlyLost(suspects)
    // A job that is entered twice costs only a failed write.
    for (const path of suspects) this.#entered.delete(path)
    if (found.length === 0 && !isOutdated) return
    for (const path of found.filter(each => !this.#lost.includes(each)))
      logger.log('error', "a record is missing; 'conclave repair' forgets it", { ...lossOf(layout, path) })
    this.#lost = [...new Set([...(await onlyLost(this.#lost)), ...found])]
    const losses = [...this.#changed, ...this.#lost.slice(0, MAX_LISTED).map(path => lossOf(layout, path))]
    const data = losses.length === 0 ? null : JSON.stringify(losses)
    await zk.multi([lease.check, { op: 'setData', path: layout.roster, data }])
  }

  /** The check of a job's version keeps its entry from coming after a client has begun to remove the job. */
  async #enter(records: readonly (readonly [path: string, version: number])[]): Promise<void> {
    const { zk, layout, lease } = this.#term
    for (let at = 0; at < records.length; at += ENTRIES_PER_WRITE) {
      const some = records.slice(at, at + ENTRIES_PER_WRITE)
      // The reply may get lost.
      for (const [path] of some) this.#entered.add(path)
      while (some.length > 0) {
        const ops = some.flatMap(([path, expectedVersion]): TransactionOp[] => [
          { op: 'check', path, expectedVersion },
          { op: 'create', path: layout.entryOf(path) },
        ])
        try {
          await zk.multi([lease.check, ...ops])
          break
        } catch (error) {
          if (!(error instanceof MultiError) || error.index === 0) throw error
          const isAboutEntry = error.index % 2 === 0
          if (isAboutEntry && error.code === 'NO_NODE') await this.#createFolders()
          else {
            const [[path]] = some.splice((error.index - 1) >> 1, 1) as [[string, number]]
            if (!isAboutEntry) this.#entered.delete(path)
          }
        }
      }
    }
  }

  async #createFolders(): Promise<void> {
    const { zk, layout } = this.#term
    for (const path of [layout.roster, layout.entryOf(layout.jobs), layout.entryOf(layout.schedules)]) {
      await zk.create(path).catch(ignoring('NODE_EXISTS'))
    }
  }

  #enqueue(step: () => Promise<void>): void {
    const { zk, lease, logger } = this.#term
    this.#work = this.#work
      .then(() => (this.#isClosed ? undefined : untilAnswered(zk, step, lease.signal)))
      .catch((error: unknown) => {
        if (!this.#isClosed)
          logger.log('info', 'the roster could not be updated', { reason: messageOf(error) })
      })
  }
}
