import { isCount, isRecord, parseJson } from '@conclave/core'
import { failsChecksum, withChecksum } from '../base/znodes/checksum.ts'
import { CorruptSegmentError } from '../base/znodes/segment.ts'

/** How a task has ended, as one byte. */
export const TaskEndCode = { none: 0, succeeded: 1, failed: 2 } as const

/**
 * A summary of the first result segments of a large job. A new leader reads it instead of these segments. The folder of the
 * segments contains it.
 */
export interface Checkpoint {
  /** How many segments it summarizes. */
  readonly segments: number
  readonly resultBytes: number
  /** Run-length encoding: pairs of a count of consecutive tasks and their `TaskEndCode`. */
  readonly runs: readonly number[]
}

/** If tasks end in a very irregular order, there is no checkpoint, and the next leader reads more segments. */
const MAX_RUNS = 20_000

/** Any state in `codes` other than `succeeded` or `failed` counts as not ended. */
export function checkpointOf(
  codes: Uint8Array,
  sizes: Pick<Checkpoint, 'segments' | 'resultBytes'>,
): Checkpoint | undefined {
  const runs: number[] = []
  let start = 0
  let present: number = TaskEndCode.none
  for (let index = 0; index < codes.length; index++) {
    const code = codes[index]! > TaskEndCode.failed ? TaskEndCode.none : codes[index]!
    if (code === present) continue
    runs.push(index - start, present)
    if (runs.length > MAX_RUNS) return undefined
    start = index
    present = code
  }
  runs.push(codes.length - start, present)
  return { ...sizes, runs }
}

export function encodeCheckpoint(checkpoint: Checkpoint): Buffer {
  return withChecksum(JSON.stringify(checkpoint))
}

/** Returns `undefined` if there is no checkpoint. Throws `CorruptSegmentError`. */
export function decodeCheckpoint(
  data: Uint8Array | null,
  path: string,
  taskCount: number,
): Checkpoint | undefined {
  if (data === null) return undefined
  const value = parseJson(data)
  if (failsChecksum(data) || !isCheckpoint(value) || !coversTasks(value, taskCount))
    throw new CorruptSegmentError(path, 'does not summarize results')
  const { segments, resultBytes, runs } = value
  return { segments, resultBytes, runs }
}

function isCheckpoint(value: unknown): value is Checkpoint {
  if (!isRecord(value)) return false
  const { segments, resultBytes, runs } = value
  return isCount(segments) && isCount(resultBytes) && Array.isArray(runs) && runs.every(isCount)
}

/** Whether the runs cover each task exactly once, with a valid `TaskEndCode`. */
function coversTasks({ runs }: Checkpoint, taskCount: number): boolean {
  let covered = 0
  for (let i = 0; i < runs.length; i += 2) {
    if ((runs[i + 1] ?? Infinity) > TaskEndCode.failed) return false
    covered += runs[i]!
  }
  return covered === taskCount
}

/** Writes the ends of a checkpoint into an array with one byte for each task. */
export function applyCheckpoint({ runs }: Checkpoint, codes: Uint8Array): void {
  let index = 0
  for (let i = 0; i < runs.length; i += 2) {
    codes.fill(runs[i + 1]!, index, index + runs[i]!)
    index += runs[i]!
  }
}
