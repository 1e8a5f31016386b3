/** Orders the items of heaps, and remembers where each is. An item is in at most one heap. */
export interface HeapOrder<T> {
  precedes(a: T, b: T): boolean
  indexOf(item: T): number
  setIndex(item: T, index: number): void
}

// A heap is a plain array with its first item at index 0, because a queue can have a million of them.

export function heapPush<T>(heap: T[], order: HeapOrder<T>, item: T): void {
  sift(heap, order, item, heap.length)
}

export function heapRemove<T>(heap: T[], order: HeapOrder<T>, item: T): void {
  const last = heap.pop()!
  if (last !== item) sift(heap, order, last, order.indexOf(item))
}

/** Call this when the rank of an item has changed. */
export function heapUpdate<T>(heap: T[], order: HeapOrder<T>, item: T): void {
  if (heap.length > 1) sift(heap, order, item, order.indexOf(item))
}

/** Fills the hole at `at`, and moves the item up or down to its place. */
function sift<T>(heap: T[], order: HeapOrder<T>, item: T, at: number): void {
  for (let parent = (at - 1) >> 1; at > 0 && order.precedes(item, heap[parent]!); parent = (at - 1) >> 1) {
    order.setIndex((heap[at] = heap[parent]!), at)
    at = parent
  }
  for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && order.precedes(heap[child + 1]!, heap[child]!)) child++
    if (!order.precedes(heap[child]!, item)) break
    order.setIndex((heap[at] = heap[child]!), at)
    at = child
  }
  order.setIndex((heap[at] = item), at)
}
