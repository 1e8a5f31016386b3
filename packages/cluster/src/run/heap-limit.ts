import { setFlagsFromString } from 'node:v8'
import { Worker, type WorkerOptions } from 'node:worker_threads'
import { leaveDeletedFolder, oldSpaceFlagMb, youngGenerationBytes } from '@conclave/core'

/**
 * Node.js grants a thread with a full heap another 16 MiB in which to stop, and aborts the whole process beyond that.
 * One collection can promote a third of the young generation.
 */
const MAX_YOUNG_MB = 48

/** The flag belongs to the process, and so does the number of threads that are starting without it. */
let starting = 0

/** Starts a thread whose heap is limited to `maxHeapMb`, although the flag `--max-old-space-size` overrides such limits. */
export function startThread(program: URL, options: WorkerOptions, maxHeapMb: number | undefined): Worker {
  leaveDeletedFolder()
  const resourceLimits = {
    maxOldGenerationSizeMb: maxHeapMb,
    maxYoungGenerationSizeMb: youngGenerationBytes() > MAX_YOUNG_MB << 20 ? MAX_YOUNG_MB : undefined,
  }
  const limited = { ...options, resourceLimits }
  const flagMb = maxHeapMb === undefined ? undefined : oldSpaceFlagMb()
  if (flagMb === undefined) return new Worker(program, limited)
  // V8 reads the flag when it creates a heap, so the main thread keeps its limit.
  setFlagsFromString('--max-old-space-size=0')
  const worker = new Worker(program, limited)
  starting++
  const restore = (): void => {
    worker.off('online', restore).off('exit', restore)
    if (--starting === 0) setFlagsFromString(`--max-old-space-size=${flagMb}`)
  }
  return worker.on('online', restore).on('exit', restore)
}
