/**
 * Like `items.map`, for hot paths. Once V8 has optimized a call of `map`, its arrays get another hidden class. V8 then discards
 * the code of each function that reads them, and must compile it again.
 *
 * @internal
 */
export function mapPacked<Item, Result>(
  items: readonly Item[],
  convert: (item: Item, at: number) => Result,
): Result[] {
  const results: Result[] = []
  for (let at = 0; at < items.length; at++) results.push(convert(items[at]!, at))
  return results
}
