export const READS_IN_FLIGHT = 8

/** Maps a few items at a time. A failure stops new calls, and is thrown once the running calls end. */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result>,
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
  await Promise.all(Array.from({ length: Math.min(READS_IN_FLIGHT, items.length) }, work))
  if (failures.length > 0) throw failures[0]
  return results
}
