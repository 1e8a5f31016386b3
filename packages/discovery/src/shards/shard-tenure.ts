import { NodeExistsError, NoNodeError, shutdownOf } from '@conclave/client'
import {
  agentVerdict,
  awaitAgentVerdict,
  codeOf,
  messageOf,
  orAborted,
  reportToAgent,
  UsageError,
} from '@conclave/core'
import { PartitionMember, uniqueMemberName } from '@conclave/recipes'
import { nameOf, type Candidacy } from '../service/candidacy.ts'
import { BlockedMember } from './blocked-member.ts'
import { LOAD_WINDOW } from './load-queue-machine.ts'
import { LoadQueue } from './load-queue.ts'
import { ShardMapReader, type ShardMap } from './shard-map.ts'
import { ShardMember } from './shard-member.ts'
import { decodeSettings, encodeSettings } from './shard-records.ts'
import { ShardSlot, type SlotContext } from './shard-slot.ts'
import type { ShardOptions } from './shards.ts'
import { Unloader } from './unloader.ts'
import { writeAssignments } from './write-assignment.ts'

export interface TenureOptions<State>
  extends Pick<SlotContext<State>, 'zk' | 'paths' | 'load'>, ShardOptions<State> {
  readonly serviceName: string
  readonly count: number
  readonly candidacy: Candidacy
  readonly drainTimeoutMs: number
  readonly preferReachable: boolean
}

/** One call of `Shards.serve`. It follows the assignment, keeps a slot for each own shard, and tells the agent how they load. */
export class ShardTenure<State> {
  readonly slots = new Map<number, ShardSlot<State>>()
  readonly #options: TenureOptions<State>
  readonly #name: string
  readonly #member: ShardMember
  readonly #blocked: BlockedMember | undefined
  readonly #locks: PartitionMember
  readonly #slotContext: SlotContext<State>
  readonly #stopping = new AbortController()
  #map = { version: -1, isComplete: false, hasSpare: false }
  /** The slowest successful load of this replica, and of any member that it has seen. 0 if there was none. */
  readonly #slowestMs = { own: 0, seen: 0 }
  /** Set if the service has another count. The agent may show this text, unlike the message of any other error. */
  #wrongCount: string | undefined
  /** The first shard that has newly failed to load. */
  #loadFailure: string | undefined
  /** Set from an eviction for unreadiness until a shard serves again. */
  #wasEvicted = false
  #failure: { readonly error: unknown } | undefined
  #lastReport = ''
  #lastRefusal: string | undefined

  constructor(options: TenureOptions<State>) {
    const { zk, paths, load, unload, maxConcurrentLoads, candidacy, drainTimeoutMs } = options
    const queue = new LoadQueue(zk.platform.clock, maxConcurrentLoads)
    const name = uniqueMemberName(zk)
    const onRefused = (error: Error): void => this.#onRefused(error)
    this.#options = options
    this.#name = name
    this.#member = new ShardMember(zk, paths, {
      name,
      candidacy,
      onRefused,
      prepare: () => this.#prepare(),
      busyUntilMs: () => queue.busyUntilMs,
    })
    if (options.preferReachable && candidacy.survey !== undefined)
      this.#blocked = new BlockedMember(zk.platform.clock, candidacy.survey, name, isWithdrawn =>
        this.#member.setWithdrawn(isWithdrawn),
      )
    this.#locks = new PartitionMember(zk, paths.folder, {
      name,
      drainTimeoutMs,
      onRefused,
      work: owned => this.slots.get(owned.partition)?.own(owned),
    })
    this.#slotContext = {
      zk,
      paths,
      load,
      queue,
      unloader: new Unloader(zk, unload, drainTimeoutMs),
      onChange: () => this.#report(),
      slowestLoadMs: () => Math.max(this.#slowestMs.own, this.#slowestMs.seen) || undefined,
      onLoaded: durationMs => {
        this.#slowestMs.own = Math.max(this.#slowestMs.own, 1_000, Math.ceil(durationMs / 1_000) * 1_000)
      },
      onNewFailure: failure => {
        this.#loadFailure ??= failure
      },
    }
  }

  /** Resolves after `stop` or the end of the connection, once the admitted requests and the unloads have finished. */
  async run(): Promise<void> {
    const { zk, paths, count } = this.#options
    const { signal } = this.#stopping
    this.#report()
    try {
      await orAborted(awaitAgentVerdict(), signal)
      await this.#member.start(signal)
      this.#locks.whileWriter(writer => writeAssignments(zk, paths, count, writer))
      for await (const map of new ShardMapReader(zk, paths).follow(signal)) this.#obey(map)
    } catch (error) {
      if (!signal.aborted && zk.state !== 'closed') this.#failure = { error }
    }
    this.stop()
    // Without the mark, the views only report the shards as ownerless.
    if (agentVerdict()?.isProgramStopped && zk.state === 'connected') zk.create(paths.stopped).catch(() => {})
    await this.#locks.close()
    await this.#member.close()
    await this.#slotContext.unloader.untilUnloaded()
    reportToAgent({
      type: 'shardsEnded',
      path: paths.folder,
      error:
        this.#failure &&
        nameOf(this.#failure.error) + (this.#wrongCount === undefined ? '' : `: ${this.#wrongCount}`),
    })
    if (this.#failure !== undefined) throw this.#failure.error
  }

  stop(): void {
    this.#stopping.abort()
    this.#blocked?.close()
    this.#member.leave()
    for (const slot of this.slots.values()) slot.onMoved()
    this.slots.clear()
    void this.#locks.close()
  }

  /** Stores the count, unless the service already has one. */
  async #prepare(): Promise<void> {
    const { zk, paths, count } = this.#options
    await zk.ensurePath(paths.folder)
    await zk.create(paths.settings, encodeSettings(count)).catch((error: unknown) => {
      if (!(error instanceof NodeExistsError)) throw error
    })
    this.#checkCount(decodeSettings((await zk.getData(paths.settings)).data, paths.settings))
    await zk.ensurePath(paths.members)
    await zk.delete(paths.stopped).catch((error: unknown) => {
      if (!(error instanceof NoNodeError)) throw error
    })
  }

  #checkCount(stored: number): void {
    const { serviceName, count } = this.#options
    if (stored === count) return
    this.#wrongCount = `the service ${serviceName} has ${stored} shards, not ${count}`
    throw new UsageError(
      `${this.#wrongCount}: the count is permanent, so pass ${stored} or use another service name`,
    )
  }

  #obey(map: ShardMap): void {
    if (this.#stopping.signal.aborted) return
    if (map.count === undefined) this.#prepare().catch((error: Error) => this.#onRefused(error))
    else this.#checkCount(map.count)
    const owners = map.owners.slice(0, this.#options.count)
    const moved = [...this.slots].filter(([shard]) => owners[shard] !== this.#name)
    for (const [shard] of moved) this.slots.delete(shard)
    owners.forEach((owner, shard) => {
      if (owner === this.#name && !this.slots.has(shard))
        this.slots.set(shard, new ShardSlot(this.#slotContext, shard))
    })
    const isUnready = map.members.get(this.#name)?.state === 'unready'
    this.#wasEvicted ||= isUnready && this.slots.size === 0 && moved.some(([, slot]) => !slot.isCorrupt)
    this.#map = { version: map.version, isComplete: map.isComplete, hasSpare: map.hasSpareFor(this.#name) }
    for (const { slowestLoadMs = 0 } of map.members.values())
      this.#slowestMs.seen = Math.max(this.#slowestMs.seen, slowestLoadMs)
    for (const [, slot] of moved) slot.onMoved()
    this.#locks.obey(owners)
    this.#blocked?.update(map)
    this.#report()
  }

  /** The refused request is retried, so each kind of refusal is logged once in a row. */
  #onRefused(error: Error): void {
    const { zk, paths } = this.#options
    if (codeOf(error) === this.#lastRefusal || this.#stopping.signal.aborted) return
    this.#lastRefusal = codeOf(error)
    shutdownOf(zk).warn('the server refuses a request about shards', {
      path: paths.folder,
      reason: messageOf(error),
    })
  }

  #report(): void {
    if (this.#stopping.signal.aborted) return
    const { paths, serviceName, maxConcurrentLoads = Infinity } = this.#options
    const slots = [...this.slots.values()]
    const failing = slots.filter(({ needsOtherOwner }) => needsOtherOwner).map(({ shard }) => shard)
    const served = slots.filter(({ phase }) => phase === 'serving').length
    if (served > 0) this.#wasEvicted = false
    const areAllFailing = slots.every(({ isFailing }) => isFailing)
    this.#member.setLoads({
      failing: failing.length > 0 ? failing : undefined,
      slowestLoadMs: this.#slowestMs.own || undefined,
      quota: slots.filter(({ isArriving }) => !isArriving).length + Math.min(LOAD_WINDOW, maxConcurrentLoads),
    })
    const report = {
      type: 'shards',
      path: paths.folder,
      serviceName,
      member: this.#name,
      version: this.#map.version,
      assigned: slots.length,
      served,
      isLoading: !this.#map.isComplete || slots.some(({ isLoading }) => isLoading),
      areAllFailing,
      lacksShare: this.#map.hasSpare || this.#wasEvicted,
      failure: this.#loadFailure,
    } as const
    const text = JSON.stringify(report)
    if (text !== this.#lastReport) reportToAgent(report)
    this.#lastReport = text
  }
}
