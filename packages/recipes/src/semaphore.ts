import { AbortedError, listShared, NodeExistsError, type Watcher, type ZooKeeper } from '@conclave/client'
import { checkOptions, processName, UsageError, type OptionNames, type Timer } from '@conclave/core'
import { childPath, parentPath } from '@conclave/protocol'
import { ensureContainer } from './ensure-container.ts'
import type { Lease } from './lease.ts'
import { Lock, type LockOptions } from './lock.ts'
import { Contender, type Queue } from './queue/contender.ts'
import { inOrder } from './queue/contenders.ts'
import { orNull } from './queue/queued-right.ts'
import { SharedValue } from './shared-value.ts'
import { until } from './until.ts'
import { limitedCall, type WaitOptions } from './wait.ts'
import { whileHeld } from './while-held.ts'

export interface SemaphoreOptions extends LockOptions {
  /** How many holders there can be. Only the first user of the semaphore sets it. Change it with `setPermits`. */
  readonly permits: number
}

/** `tryAcquire` takes a contender for dead if its turn lasts this long although a permit is free. */
const MAX_TURN_MS = 2_000

const OPTIONS: OptionNames<SemaphoreOptions> = { permits: true, owner: true }

/**
 * A lock that a limited number of holders have at a time, among all processes.
 *
 * Guarantees: nobody gets a lease while there are as many holders as permits. Holders enter in the order in which they came,
 * and the fencing tokens grow in this order. Each change wakes one waiter. Fewer permits take no lease away: new holders wait
 * until enough others have ended.
 *
 * Suspended: a waiter keeps its place, and reads the state again after the reconnect. A lease ends shortly before the session
 * could expire, by the monotonic clock, unless the client has reconnected.
 *
 * Session lost: a waiter queues again in the next session, at the end. A lease ends at once.
 *
 * Znodes: `<path>/leases/_c_<guid>-lease-<sequence>`, ephemeral, with the owner as data. Its `czxid` is the fencing token.
 * `<path>/locks` is a `Lock`, and only its holder may take a permit. `<path>/permits` is the limit, in four bytes.
 * `InterProcessSemaphoreV2` of Apache Curator takes part with a `SharedCount` at `<path>/permits`. Kazoo's `Semaphore` has
 * another layout.
 *
 * @example
 * await new Semaphore(zk, '/reports', { permits: 2 }).withPermit(({ signal }) => renderReport(signal))
 */
export class Semaphore {
  readonly #zk: ZooKeeper
  readonly #what: string
  readonly #permitsPath: string
  readonly #initialPermits: number
  readonly #turns: Lock
  readonly #leases: Omit<Queue, 'rule'>
  /** Aborts when the number of permits has changed. Only one contender at a time waits for this. */
  #change = new AbortController()
  readonly #onChange = (): void => this.#change.abort()

  /** Sends no requests. */
  constructor(zk: ZooKeeper, path: string, options: SemaphoreOptions) {
    checkOptions('Semaphore', options, OPTIONS)
    const { permits, owner = processName() } = options
    this.#zk = zk
    this.#what = `the semaphore ${path}`
    this.#permitsPath = childPath(path, 'permits')
    this.#initialPermits = checked(permits)
    this.#turns = new Lock(zk, childPath(path, 'locks'), { owner })
    this.#leases = {
      what: this.#what,
      path: childPath(path, 'leases'),
      name: 'lease-',
      data: owner,
      watchesList: true,
    }
  }

  /**
   * Waits for a permit. Rejects with `TimeoutError` after `timeoutMs`, with `AbortedError` when the signal aborts, and with
   * `LeaseEndedError` when the client is closed or the server refuses. Nothing remains in the queue then.
   */
  acquire(options: WaitOptions = {}): Promise<Lease> {
    return limitedCall(this.#zk, `the wait for ${this.#what}`, options, async signal => {
      for (;;) {
        const turn = await this.#turns.acquire({ signal })
        try {
          return await this.#acquireInTurn(AbortSignal.any([signal, turn.signal]))
        } catch (error) {
          // Queue again if the lease `turn` has ended. Without that lease, two contenders could wait for each other.
          if (signal.aborted || turn.isHeld() || this.#zk.state === 'closed') throw error
        } finally {
          void turn.release()
        }
      }
    })
  }

  /**
   * Resolves with `null` if no permit is left after those who came earlier. Waits for the replies of the server and for
   * simultaneous callers, but never for a holder.
   */
  tryAcquire(options: WaitOptions = {}): Promise<Lease | null> {
    return limitedCall(this.#zk, `the wait for ${this.#what}`, options, async signal => {
      const turn = (await this.#turns.tryAcquire({ signal })) ?? (await this.#turnWhilePermitsAreFree(signal))
      if (turn === null) return null
      try {
        const queue = {
          ...this.#leases,
          rule: ruleFor(await this.#readPermits(signal)),
          leavesIfOccupied: true,
        }
        return await orNull(new Contender(this.#zk, queue).acquire({ signal }))
      } finally {
        void turn.release()
      }
    })
  }

  /** Like `Lock.withLock`: calls the function with a permit, and gives the permit back. */
  async withPermit<T>(work: (lease: Lease) => T | Promise<T>, options: WaitOptions = {}): Promise<T> {
    return whileHeld(this.#zk, await this.acquire(options), work)
  }

  /** How many holders there can be now. */
  permits(options: WaitOptions = {}): Promise<number> {
    return limitedCall(this.#zk, `reading ${this.#permitsPath}`, options, signal => this.#readPermits(signal))
  }

  /** Changes how many holders there can be. A waiter enters at once if there is a new permit for it. */
  async setPermits(permits: number, options: WaitOptions = {}): Promise<void> {
    await new SharedValue(this.#zk, this.#permitsPath).set(toBytes(checked(permits)), options)
  }

  /** While permits are free, each contender ahead needs its turn only for a moment, unless its process has died. */
  async #turnWhilePermitsAreFree(signal: AbortSignal): Promise<Lease | null> {
    const zk = this.#zk
    const { path } = this.#leases
    const over = new AbortController()
    const waiting = AbortSignal.any([signal, over.signal])
    const giveUp = (): void => over.abort()
    let timer: Timer | undefined
    const isFull = async (watch: Watcher): Promise<true | undefined> => {
      timer?.cancel()
      timer = zk.platform.clock.setTimer(MAX_TURN_MS, giveUp)
      const permits = await this.#readPermits(waiting)
      await ensureContainer(zk, path, waiting)
      const { children } = await listShared(zk, path, { watch, signal: waiting })
      return inOrder(children).length >= permits || undefined
    }
    until(zk, waiting, isFull).then(giveUp, giveUp)
    try {
      return await this.#turns.acquire({ signal: waiting })
    } catch (error) {
      if (signal.aborted || !(error instanceof AbortedError)) throw error
      return null
    } finally {
      giveUp()
      timer?.cancel()
    }
  }

  async #acquireInTurn(signal: AbortSignal): Promise<Lease> {
    for (;;) {
      this.#change = new AbortController()
      const { signal: changed } = this.#change
      const rule = ruleFor(await this.#readPermits(signal, this.#onChange))
      try {
        const contender = new Contender(this.#zk, { ...this.#leases, rule })
        return await contender.acquire({ signal: AbortSignal.any([signal, changed]) })
      } catch (error) {
        if (signal.aborted || !changed.aborted) throw error
      }
    }
  }

  /** Creates the znode if this is the first use. */
  #readPermits(signal?: AbortSignal, watch?: () => void): Promise<number> {
    return until(this.#zk, signal, async () => {
      const isNew = (await this.#zk.exists(this.#permitsPath, { signal })) === null
      if (isNew) await this.#createPermits(signal)
      const { data } = await this.#zk.getData(this.#permitsPath, { watch, signal })
      return data?.length === 4 ? data.readInt32BE() : this.#initialPermits
    })
  }

  async #createPermits(signal?: AbortSignal): Promise<void> {
    await this.#zk.ensurePath(parentPath(this.#permitsPath), { signal })
    try {
      await this.#zk.create(this.#permitsPath, toBytes(this.#initialPermits), { signal })
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error
    }
  }
}

/**
 * Any end of a lease changes the list, which the contender watches. It also waits for the first znode, because this shows whether
 * the znode is a persistent one of another program, which would keep its permit for ever.
 */
function ruleFor(permits: number): Queue['rule'] {
  return contenders => (contenders.length <= permits ? 'enter' : { behind: contenders[0]! })
}

function checked(permits: number): number {
  if (Number.isInteger(permits) && permits >= 0 && permits < 2 ** 31) return permits
  throw new UsageError(`the number of permits is a whole number from 0, not ${permits}`)
}

/** The format of Apache Curator's `SharedCount`. */
function toBytes(permits: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(permits)
  return bytes
}
