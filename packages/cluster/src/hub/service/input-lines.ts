import { JobInputError } from '../../base/tasks/job-input.ts'
import { LargeInput } from '../../jobs/job-upload.ts'
import { MAX_VALUE_BYTES } from '../../base/znodes/segment.ts'
import { isDiskFull, type Spool } from './spool.ts'
import type { ValueLanes } from './value-lanes.ts'

const NEWLINE = 0x0a

export interface InputParts {
  readonly spool: Spool
  /** Throws `UsageError` for a value that is too large for this hub. */
  readonly checkBytes: (bytes: number) => void
  readonly writing: ValueLanes
}

/** Yields the inputs of a job, which arrive one on each line. A large input is in the spool until the next one is read. */
export async function* inputLines(
  chunks: AsyncIterable<Uint8Array>,
  { spool, checkBytes, writing }: InputParts,
  signal: AbortSignal,
): AsyncGenerator<string | LargeInput, void, undefined> {
  const source = chunks[Symbol.asyncIterator]()
  let rest: Buffer = Buffer.alloc(0)
  const readMore = async (): Promise<Buffer | undefined> => {
    const next = await source.next()
    return next.done === true
      ? undefined
      : Buffer.from(next.value.buffer, next.value.byteOffset, next.value.length)
  }
  let lineBytes = 0
  const restOfLine = async function* (): AsyncGenerator<Uint8Array> {
    for (let chunk: Buffer | undefined = rest; chunk !== undefined; chunk = await readMore()) {
      const end = chunk.indexOf(NEWLINE)
      checkBytes((lineBytes += end < 0 ? chunk.length : end))
      yield end < 0 ? chunk : chunk.subarray(0, end)
      if (end < 0) continue
      rest = chunk.subarray(end + 1)
      return
    }
    throw new JobInputError(index, 'is incomplete')
  }
  let index = 0
  for (;;) {
    const end = rest.lastIndexOf(NEWLINE)
    if (end >= 0) {
      const lines = rest.toString('utf8', 0, end).split('\n')
      rest = rest.subarray(end + 1)
      index += lines.length
      yield* lines
    } else if (rest.length > MAX_VALUE_BYTES) {
      await using file = spool.newFile()
      lineBytes = 0
      await file.write(restOfLine()).catch((error: unknown) => {
        throw isDiskFull(error) ? new JobInputError(index, "does not fit on the hub's disk") : error
      })
      index++
      yield new LargeInput(lineBytes, file.readForStore, store => writing.run(lineBytes, signal, store))
    } else {
      const chunk = await readMore()
      if (chunk === undefined) return
      rest = Buffer.concat([rest, chunk])
    }
  }
}
