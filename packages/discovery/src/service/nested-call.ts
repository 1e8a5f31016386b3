// A request inside `asOwner` holds its shard's lock. If the request waits for the next owner of that shard, or of a shard whose
// requests wait for this shard, the move deadlocks. So the calls of such a request stop waiting once its shard moves.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Clock, Timer } from '@conclave/core'
import { ServiceUnavailableError } from '../errors.ts'
import type { Term } from './term.ts'

/** How long a nested call still waits for another shard, or for a leader. Most moves are in no cycle, and finish sooner. */
export const NESTED_WAIT_MS = 500

interface EnclosingRequest {
  readonly term: Pick<Term, 'path' | 'onEnd'>
  /** Such as `shard 3 of shop`. */
  readonly title: string
  /** A call that outlives the request holds no lock. */
  isRunning: boolean
}

const enclosing = new AsyncLocalStorage<readonly EnclosingRequest[]>()

/** Runs a request of `asOwner`. `asLeader` does not use this, because its nested calls may reach the next leader. */
export async function runEnclosing<Result>(
  term: EnclosingRequest['term'],
  title: string,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  const request = { term, title, isRunning: true }
  try {
    return await enclosing.run([...runningRequests(), request], work)
  } finally {
    request.isRunning = false
  }
}

export interface WaitLimit {
  readonly signal: AbortSignal
  readonly cancel: () => void
}

/** Limits the waits of a call to the holder of `to.path`. Returns `undefined` outside `asOwner`. */
export function limitNestedWait(
  clock: Clock,
  to: { readonly path: string; readonly title: string },
): WaitLimit | undefined {
  const requests = runningRequests()
  if (requests.length === 0) return undefined
  const limit = new AbortController()
  const timers: Timer[] = []
  const offs = requests.map(request => {
    const giveUp = (): void => {
      if (!request.isRunning) return
      const message = `the request to ${to.title} has stopped waiting, because it runs inside asOwner and holds up the move of ${request.title}`
      limit.abort(new ServiceUnavailableError(message, { outcome: 'not-applied' }))
    }
    return request.term.onEnd(() => {
      if (request.term.path === to.path) giveUp()
      else timers.push(clock.setTimer(NESTED_WAIT_MS, giveUp))
    })
  })
  const cancel = (): void => {
    for (const off of offs) off()
    for (const timer of timers) timer.cancel()
  }
  return { signal: limit.signal, cancel }
}

function runningRequests(): readonly EnclosingRequest[] {
  return enclosing.getStore()?.filter(({ isRunning }) => isRunning) ?? []
}
