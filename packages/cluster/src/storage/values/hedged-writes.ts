import { deferred } from '@conclave/core'

export interface HedgedWrite {
  /** Lets the next write start. This write continues, until enough others have succeeded and `abandon` is called. */
  readonly onStall: (abandon: () => void) => void
}

/**
 * Runs one write after the other, until `count` have succeeded, and returns their results. A write that stalls delays
 * no later write. A write that fails resolves to `undefined`. If a write rejects, all end with its error.
 */
export async function hedgeWrites<T>(
  count: number,
  writes: Iterable<(hedge: HedgedWrite) => Promise<T | undefined>>,
): Promise<readonly T[]> {
  const results: T[] = []
  const running: Promise<void>[] = []
  const stalled = new Map<unknown, () => void>()
  let isOver = false
  const end = deferred()
  end.promise.catch(() => {})
  const onResult = (result: T | undefined): void => {
    if (result !== undefined && results.length < count && results.push(result) === count) end.resolve()
  }
  try {
    for (const write of writes) {
      const stall = deferred()
      const onStall = (abandon: () => void): void => {
        if (isOver) return abandon()
        stalled.set(write, abandon)
        stall.resolve()
      }
      running.push(write({ onStall }).then(onResult, end.reject))
      await Promise.race([end.promise, running.at(-1), stall.promise])
      if (results.length === count) return results
    }
    await Promise.race([end.promise, Promise.all(running)])
    return results
  } finally {
    isOver = true
    for (const abandon of stalled.values()) abandon()
  }
}
