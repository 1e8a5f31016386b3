import type { ZooKeeper } from '@conclave/client'
import type { Timer } from '@conclave/core'
import { isContradictory, recordOf, type CatalogInstance } from '../catalog/catalog-instance.ts'
import { originalsOf, type ServiceCatalog } from '../catalog/service-catalog.ts'
import type { InstanceFormat } from '../spring-record.ts'
import { deadlinesOf, type Deadline } from './deadlines.ts'
import type { Decide, RecordStore } from './record-store.ts'

/** The pause after a refused request. */
const RETRY_MS = 1_000

const REPAIR: Deadline = { key: 'repair', afterMs: 0, apply: record => record }
/** No process translates in the other direction, so processes with different settings do not fight over a record. */
const TRANSLATE: Deadline = {
  key: 'translate',
  afterMs: 0,
  apply: record => ({ ...record, format: 'spring' }),
}

/**
 * Applies the deadlines of all durable instances. Every process does so, without an election: the first transaction wins.
 * A time runs on this process's monotonic clock, from when it has seen the last renewal. So no clock must agree with another.
 */
export class Expiry {
  readonly #zk: ZooKeeper
  readonly #catalog: ServiceCatalog
  readonly #store: RecordStore
  readonly #format: InstanceFormat
  /** By the path of the instance, and by the key of the deadline. */
  readonly #countdowns = new Map<string, Map<string, Countdown>>()
  readonly #offs: (() => void)[] = []

  constructor(zk: ZooKeeper, catalog: ServiceCatalog, store: RecordStore, format: InstanceFormat) {
    this.#format = format
    this.#zk = zk
    this.#catalog = catalog
    this.#store = store
  }

  start(): void {
    if (this.#offs.length > 0) return
    this.#offs.push(
      originalsOf(this.#catalog).on('instance', ({ before, after }) =>
        this.#follow((after ?? before)!.path, after),
      ),
      this.#zk.on('state', () => this.#restart()),
    )
    this.#restart()
  }

  close(): void {
    for (const off of this.#offs.splice(0)) off()
    this.#stopAll()
  }

  #restart(): void {
    this.#stopAll()
    for (const { instances } of originalsOf(this.#catalog).current.services) {
      for (const instance of instances) this.#follow(instance.path, instance)
    }
  }

  #stopAll(): void {
    for (const path of this.#countdowns.keys()) this.#follow(path, undefined)
  }

  #follow(path: string, instance: CatalogInstance | undefined): void {
    const record = instance && this.#zk.state === 'connected' ? recordOf(instance) : undefined
    const deadlines = record === undefined ? [] : [...deadlinesOf(record)]
    if (record?.format === 'curator' && this.#format === 'spring') deadlines.push(TRANSLATE)
    else if (record !== undefined && isContradictory(instance!)) deadlines.push(REPAIR)
    const earlier = this.#countdowns.get(path)
    const running = new Map<string, Countdown>()
    for (const deadline of deadlines) {
      running.set(
        deadline.key,
        earlier?.get(deadline.key) ?? new Countdown(this.#zk, this.#store, path, deadline),
      )
    }
    for (const [key, countdown] of earlier ?? []) if (!running.has(key)) countdown.stop()
    if (running.size === 0) this.#countdowns.delete(path)
    else this.#countdowns.set(path, running)
  }
}

/** Waits for one deadline, and begins anew at each renewal. */
class Countdown {
  readonly #zk: ZooKeeper
  readonly #store: RecordStore
  readonly #path: string
  readonly #deadline: Deadline
  readonly #renewalPath: string | undefined
  #isStopped = false
  #timer: Timer | undefined
  #writing: AbortController | undefined

  constructor(zk: ZooKeeper, store: RecordStore, path: string, deadline: Deadline) {
    this.#zk = zk
    this.#store = store
    this.#path = path
    this.#deadline = deadline
    this.#renewalPath = deadline.renewal && store.renewalPath(path, deadline.renewal)
    this.#begin()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#writing?.abort()
    if (this.#renewalPath !== undefined) this.#zk.forgetWatcher(this.#renewalPath, this.#begin)
  }

  readonly #begin = (): void => {
    const { afterMs } = this.#deadline
    if (this.#isStopped) return
    if (this.#renewalPath === undefined) return this.#wait(afterMs, () => this.#expire(0))
    this.#timer?.cancel()
    this.#zk.exists(this.#renewalPath, { watch: this.#begin }).then(
      stat => this.#wait(afterMs, () => this.#expire(stat?.version ?? 0)),
      () => this.#wait(RETRY_MS, this.#begin),
    )
  }

  #wait(delayMs: number, then: () => void): void {
    this.#timer?.cancel()
    if (!this.#isStopped) this.#timer = this.#zk.platform.clock.setTimer(delayMs, then, { unref: true })
  }

  #expire(version: number): void {
    const deadline = this.#deadline
    const { key, renewal, apply } = deadline
    const decide: Decide = record => {
      if (record === undefined) return undefined
      const isRewrite = deadline === REPAIR || deadline === TRANSLATE
      if (!isRewrite && !deadlinesOf(record).some(each => each.key === key)) return undefined
      return { record: apply(record), unless: renewal === undefined ? undefined : { renewal, version } }
    }
    this.#writing = new AbortController()
    const expired = this.#timer
    // The catalogue can miss a status that comes and goes, so the countdown goes on until it is stopped.
    const next = (delayMs: number, then: () => void) => (): void => {
      if (this.#timer === expired) this.#wait(delayMs, then)
    }
    this.#store.change(this.#path, decide, this.#writing.signal).then(
      next(RETRY_MS, this.#begin),
      next(RETRY_MS, () => this.#expire(version)),
    )
  }
}
