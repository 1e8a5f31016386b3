// V8 reports only the sum of both generations, but a process dies when its old generation is full. The young generation
// takes 3 to 192 MiB of that sum by default, depending on the Node.js version and the machine's memory.

import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'

const MIB = 2 ** 20
/** Node.js 24 has the largest default young generation, both in size and as a share of the heap. */
const MAX_YOUNG_MB = 192
const MAX_YOUNG_SHARE = 3 / 19

/** The settings from which V8 has sized a heap. */
export interface HeapSettings {
  /** The limit of both generations together. */
  readonly totalMb: number
  readonly memoryMb: number
  readonly flagMb?: number | undefined
  readonly threadMb?: number | undefined
}

/** The limit of this thread's old generation. @internal */
export function oldGenerationBytes(): number {
  const settings = {
    totalMb: getHeapStatistics().heap_size_limit / MIB,
    memoryMb: visibleMemoryMb(),
    flagMb: oldSpaceFlagMb(),
    threadMb: resourceLimits?.maxOldGenerationSizeMb,
  }
  return Math.floor(oldGenerationMb(settings) * MIB)
}

/** The limit of this thread's young generation. @internal */
export function youngGenerationBytes(): number {
  return getHeapStatistics().heap_size_limit - oldGenerationBytes()
}

/** Checks each setting against the total, because a program may have changed `NODE_OPTIONS` since its start. */
export function oldGenerationMb({ totalMb, memoryMb, flagMb, threadMb }: HeapSettings): number {
  const chosen = [flagMb, threadMb].filter(mb => mb !== undefined).filter(mb => mb < totalMb)
  const defaults = [4_096, 2_048, Math.max(256, memoryMb / 2)]
  return (
    [...chosen, ...defaults].find(mb => isYoungGenerationSize(totalMb - mb)) ??
    chosen[0] ??
    totalMb - Math.min(MAX_YOUNG_MB, totalMb * MAX_YOUNG_SHARE)
  )
}

/** The young generation has three spaces of the same size, which is a power of two. V8 rounds to whole pages. */
function isYoungGenerationSize(mb: number): boolean {
  return Number.isInteger(Math.log2(Math.round(mb) / 3))
}

/** The old generation that the flags of Node.js ask for. A percentage overrides a size, and the last flag counts. @internal */
export function oldSpaceFlagMb(): number | undefined {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv]
    .join(' ')
    .replaceAll('_', '-')
    .replaceAll('"', '')
  const last = (flag: RegExp): number => Number([...flags.matchAll(flag)].at(-1)?.[1])
  const percentage = last(/--max-old-space-size-percentage[= ]+([\d.]+)/g)
  if (percentage > 0) return Math.floor((Math.floor(visibleMemoryMb()) * percentage) / 100)
  return last(/--max-old-space-size[= ]+(\d+)/g) || undefined
}

/** Node.js sizes heaps by this figure, even where `availableMemory` finds a lower limit. */
function visibleMemoryMb(): number {
  return Math.min(totalmem(), process.constrainedMemory?.() || Infinity) / MIB
}
