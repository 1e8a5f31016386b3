import { isTransient, MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { Backoff, deferred, Lifecycle, orAborted, sleep } from '@conclave/core'
import {
  LeaderElection,
  limited,
  NodeCache,
  type CachedZnode,
  type Lease,
  type WaitOptions,
} from '@conclave/recipes'
import type { ServiceInstance } from '../service-instance.ts'
import type { InstanceSource, OnInstance } from './instance-source.ts'
import { decodeList, encodeList } from './list-encoding.ts'
import { WatchedInstances } from './watched-instances.ts'

/** The pause after each write of the list, in milliseconds. Changes during the pause are coalesced into one write. */
const PAUSE_MS = 500

/**
 * A list of the instances in one znode. The processes that read it elect a leader, and only the leader watches the
 * instances.
 *
 * Znodes: `<path>` is the election, and `<path>/list` the list. The list is ephemeral, so a list without a living
 * leader is never taken for the present one.
 */
export class SharedList implements InstanceSource {
  readonly #zk: ZooKeeper
  readonly #servicePath: string
  readonly #path: string
  readonly #listPath: string
  readonly #list: NodeCache
  readonly #first = deferred()
  readonly #closing = new AbortController()
  readonly #lifecycle: Lifecycle
  #known: ReadonlySet<string> = new Set()

  constructor(zk: ZooKeeper, servicePath: string, path: string) {
    this.#zk = zk
    this.#servicePath = servicePath
    this.#path = path
    this.#listPath = `${path}/list`
    this.#list = new NodeCache(zk, this.#listPath)
    this.#lifecycle = new Lifecycle(`the list ${this.#listPath}`)
    this.#first.promise.catch(() => {})
  }

  async start(onInstance: OnInstance, options: WaitOptions): Promise<void> {
    this.#lifecycle.start()
    const take = ({ data }: CachedZnode): void => {
      const instances = decodeList(data)
      if (instances === undefined) return
      const present = new Set(instances.map(({ id }) => id))
      for (const id of this.#known) if (!present.has(id)) onInstance(id, undefined)
      for (const instance of instances) onInstance(instance.id, instance)
      this.#known = present
      this.#first.resolve()
    }
    // While there is no leader, the last list stays valid.
    this.#list.on('added', take)
    this.#list.on('changed', take)
    const { clock } = this.#zk.platform
    try {
      await limited(clock, `the start of the list ${this.#listPath}`, options, async signal => {
        await this.#list.start({ signal })
        void this.#lead()
        await orAborted(this.#first.promise, signal)
      })
    } catch (error) {
      void this.close()
      throw error
    }
  }

  close(): Promise<void> {
    this.#closing.abort()
    return this.#lifecycle.close(() => this.#list.close())
  }

  /** Campaigns until `close`, and publishes the list while this process leads. */
  async #lead(): Promise<void> {
    const election = new LeaderElection(this.#zk, this.#path)
    const { signal } = this.#closing
    try {
      while (!signal.aborted) {
        await using lease = await election.campaign({ signal })
        await this.#publish(lease)
      }
    } catch (error) {
      // Another process may still lead. If no list has arrived yet, `start` rejects with this error.
      this.#first.reject(error)
    }
  }

  async #publish(lease: Lease): Promise<void> {
    const signal = AbortSignal.any([lease.signal, this.#closing.signal])
    const source = new WatchedInstances(this.#zk, this.#servicePath)
    const instances = new Map<string, ServiceInstance>()
    let changed = deferred()
    signal.addEventListener('abort', () => changed.resolve())
    const onInstance: OnInstance = (id, instance) => {
      if (instance === undefined) instances.delete(id)
      else instances.set(id, instance)
      changed.resolve()
    }
    try {
      await source.start(onInstance, { signal })
      while (!signal.aborted) {
        changed = deferred()
        await this.#write(lease, encodeList([...instances.values()]), signal)
        await sleep(this.#zk.platform.clock, PAUSE_MS, signal)
        await changed.promise
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      await source.close()
      await this.#write(lease, undefined, lease.signal).catch(() => {})
    }
  }

  /** Replaces or deletes the list, even if it belongs to an earlier leader whose session is still alive. */
  async #write(lease: Lease, data: Buffer | undefined, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const path = this.#listPath
    const backoff = new Backoff(zk.platform.random)
    while (!signal.aborted) {
      try {
        const stat = await zk.exists(path)
        const isOwn = stat?.ephemeralOwner === zk.session.sessionId
        const ops: TransactionOp[] = [lease.check]
        if (stat !== null && (!isOwn || data === undefined)) ops.push({ op: 'delete', path })
        if (data !== undefined)
          ops.push(isOwn ? { op: 'setData', path, data } : { op: 'create', path, data, mode: 'ephemeral' })
        await zk.multi(ops)
        return
      } catch (error) {
        // The lease is lost, and its signal will abort shortly.
        if (error instanceof MultiError && error.index === 0) return
        // The list of the earlier leader may have gone in the meantime.
        if (!(error instanceof MultiError) && !isTransient(error)) throw error
        await sleep(zk.platform.clock, backoff.nextDelayMs(), signal)
      }
    }
  }
}
