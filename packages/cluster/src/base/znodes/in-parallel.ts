export const READS_IN_FLIGHT = 8

/** Maps a few items at a time. A failure stops new calls, and is thrown once the running calls end. */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result>,
  inFlight = READS_IN_FLIGHT,
): Promise<Result[]> {
  const results: Result[] = []
  const failures: unknown[] = []
  let next = 0
  const work = async (): Promise<void> => {
    while (next < items.length && failures.length === 0) {
      const at = next++
      await read(items[at]!).then(
        result => (results[at] = result),
        (error: unknown) => failures.push(error),
      )
    }
  }
  await Promise.all(Array.from({ length: Math.min(inFlight, items.length) }, work))
  if (failures.length > 0) throw failures[0]
  return results
}

/** Yields the reads in order, while the next few are in flight. */
export function* readAhead<Result>(
  names: readonly string[],
  inFlight: number,
  read: (name: string) => Promise<Result>,
): Generator<[name: string, read: Promise<Result>]> {
  const reads: Promise<Result>[] = []
  for (const [at, name] of names.entries()) {
    for (const next of names.slice(at + reads.length, at + inFlight)) reads.push(awaitedLater(read(next)))
    yield [name, reads.shift()!]
  }
}

/** Keeps a rejection from counting as unhandled, because the caller may stop at an earlier failure. */
export function awaitedLater<T>(request: Promise<T>): Promise<T> {
  request.catch(() => {})
  return request
}

/** Returns a function that runs `work` once the run in flight has ended. The calls until then share that run. */
export function coalesced<T>(work: () => Promise<T>): () => Promise<T> {
  let last: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | undefined
  const run = (): Promise<T> => {
    next = undefined
    return work()
  }
  return () => (next ??= last = last.then(run, run))
}
