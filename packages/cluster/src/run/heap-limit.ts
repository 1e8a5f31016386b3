import { setFlagsFromString } from 'node:v8'
import { Worker, type WorkerOptions } from 'node:worker_threads'
import { leaveDeletedFolder } from '@conclave/core'

/** The flag belongs to the process, and so does the number of threads that are starting without it. */
let starting = 0

/** Starts a thread whose heap is limited to `maxHeapMb`, although the flag `--max-old-space-size` overrides such limits. */
export function startThread(program: URL, options: WorkerOptions, maxHeapMb: number | undefined): Worker {
  leaveDeletedFolder()
  const limited = { ...options, resourceLimits: { maxOldGenerationSizeMb: maxHeapMb } }
  const flagMb = maxHeapMb === undefined ? undefined : heapFlagMb()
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

/** The last flag counts, and the command line comes after the variable. */
function heapFlagMb(): string | undefined {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ')
  return [...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1]
}
