import { isTransient, type Watcher, type ZooKeeper } from '@conclave/client'
import { Backoff, deferred, orAborted, sleep } from '@conclave/core'
import { lend } from './lend.ts'

/** How to read a state that consists of several znodes. */
export interface FollowedState<T> {
  /** Reads the state and sets the watch on everything that can change it. `again`: it changed during the read. */
  read(watch: Watcher): Promise<T | 'again'>
  /** Whether a new state is worth reporting. */
  isSame(before: T, now: T): boolean
}

/** The present state and every later one. A slow consumer gets only the newest. Ends with the client or the signal. @internal */
export async function* follow<T>(
  zk: ZooKeeper,
  signal: AbortSignal | undefined,
  { read, isSame }: FollowedState<T>,
): AsyncGenerator<T> {
  const backoff = new Backoff(zk.platform.random)
  let changed = deferred()
  const wake = (): void => changed.resolve()
  const offState = zk.on('state', ({ state }) => state === 'closed' && wake())
  signal?.addEventListener('abort', wake)
  const isOver = (): boolean => signal?.aborted === true || zk.state === 'closed'
  try {
    for (let last: { readonly state: T } | undefined; !isOver(); changed = deferred()) {
      let state: T | 'again'
      try {
        state = await orAborted(read(wake), signal)
      } catch (error) {
        if (isOver()) return
        if (!isTransient(error)) throw error
        await sleep(zk.platform.clock, backoff.nextDelayMs(), signal).catch(() => {})
        continue
      }
      backoff.reset()
      if (state === 'again') continue
      const isNew = last === undefined || !isSame(last.state, state)
      last = { state }
      if (isNew) yield lend(state)
      await changed.promise
    }
  } finally {
    offState()
    signal?.removeEventListener('abort', wake)
  }
}
