import { constants, PerformanceObserver, type PerformanceEntry } from 'node:perf_hooks'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { oldGenerationBytes } from './heap-size.ts'
import { availableMemory } from './memory-limit.ts'

/** Memory use and limits of a process in bytes. @internal */
export interface MemoryUse {
  /** Size of live objects on the heap. Garbage does not count. */
  readonly heapBytes: number
  readonly heapLimitBytes: number
  /** The heap and the buffers, with their garbage. */
  readonly allocatedBytes: number
  /** All memory of the process. It includes freed memory that the allocator keeps. */
  readonly residentBytes: number
  /** The memory of the machine or of the container. */
  readonly availableBytes: number
}

/** Measures the memory of this process. @internal */
export class MemoryGauge {
  readonly #collections = new PerformanceObserver(list => this.#onCollections(list.getEntries()))
  readonly #availableBytes = availableMemory()
  readonly #heapLimitBytes = oldGenerationBytes()
  readonly #onCollected: () => void
  /** Size of the heap after the last full garbage collection. */
  #liveBytes = 0

  /** `onCollected` is called after each full garbage collection. */
  constructor(onCollected: () => void) {
    this.#onCollected = onCollected
    this.#collections.observe({ entryTypes: ['gc'] })
  }

  /** Measures the current use. */
  read(): MemoryUse {
    const usedBytes = getHeapStatistics().used_heap_size
    const { rss, external, arrayBuffers } = process.memoryUsage()
    return {
      heapBytes: Math.min(this.#liveBytes, usedBytes),
      heapLimitBytes: this.#heapLimitBytes,
      // `external` lacks shared buffers, and `arrayBuffers` lacks long strings.
      allocatedBytes: usedBytes + Math.max(external, arrayBuffers),
      residentBytes: rss,
      availableBytes: this.#availableBytes,
    }
  }

  /** Blocks for a full garbage collection, which an idle process may never run. A no-op in a runtime without that. */
  collect(): void {
    const collect = (collector ??= findCollector())
    collect()
    // A thread frees the dead buffers. The next collection, even a minor one, waits for that thread.
    collect({ type: 'minor' })
    this.#liveBytes = getHeapStatistics().used_heap_size
  }

  /** Stops observing garbage collections. */
  close(): void {
    this.#collections.disconnect()
  }

  #onCollections(entries: readonly PerformanceEntry[]): void {
    const isFull = (entry: PerformanceEntry & { readonly detail?: unknown }): boolean =>
      (entry.detail as { readonly kind: number }).kind === constants.NODE_PERFORMANCE_GC_MAJOR
    if (!entries.some(isFull)) return
    this.#liveBytes = getHeapStatistics().used_heap_size
    this.#onCollected()
  }
}

type Collector = (options?: { readonly type: 'minor' }) => void

let collector: Collector | undefined

/** Only contexts that are created while the flag is set get `gc`, so the program sees no new global. */
function findCollector(): Collector {
  const exposed = (globalThis as { readonly gc?: Collector }).gc
  if (exposed !== undefined) return exposed
  try {
    setFlagsFromString('--expose-gc')
    const found = runInNewContext('gc') as Collector
    setFlagsFromString('--no-expose-gc')
    return found
  } catch {
    return () => {}
  }
}
