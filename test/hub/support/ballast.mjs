// Preloaded into a hub. SIGUSR2 fills three quarters of its heap, and a second SIGUSR2 frees them.

import { getHeapStatistics } from 'node:v8'

/** The test passes `--max-semi-space-size=16`. */
const YOUNG_BYTES = 48 << 20
let ballast

process.on('SIGUSR2', () => {
  globalThis.gc()
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics()
  const megabytes = (0.75 * (limit - YOUNG_BYTES) - used) / 2 ** 20
  ballast = ballast ? undefined : Array.from({ length: megabytes }, () => new Array(2 ** 17).fill(0))
  globalThis.gc()
})
