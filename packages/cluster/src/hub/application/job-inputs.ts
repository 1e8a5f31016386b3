import { orAborted } from '@conclave/core'
import { abortable } from '../../jobs/job-submission.ts'
import { chunksOf } from '../../storage/values/value-files.ts'
import type { HubRequestOptions } from './hub-requests.ts'

/** A submission can begin again after an outage, until it has read this much from a stream. */
export const MAX_REPLAYED_BYTES = 64 * 1024 * 1024
const BATCH_CHARS = 64 * 1024

type Inputs<Input> = Iterable<Input> | AsyncIterable<Input>

/** The inputs of a job on their way to a hub. Dispose of it to close their source. */
export function sentInputs<Input>(
  inputs: Inputs<Input>,
  encode: (input: Input, index: number) => string,
  signal?: AbortSignal,
): HubRequestOptions & Disposable {
  if (Array.isArray(inputs)) return { input: () => bytesOf(inputs, encode), [Symbol.dispose]: () => {} }
  // A generator acts on `return` only at its next `yield`, and would first read a whole batch.
  const disposed = new AbortController()
  const source = bytesOf(
    abortable(inputs, AbortSignal.any([disposed.signal, signal ?? disposed.signal])),
    encode,
  )
  /** Promises, because an attempt can end while it waits for the source. */
  let read: Promise<IteratorResult<Uint8Array>>[] | undefined = []
  async function* input(attempt: AbortSignal): AsyncGenerator<Uint8Array> {
    for (let [at, bytes] = [0, 0]; ; at++) {
      const next = await orAborted(read === undefined ? source.next() : (read[at] ??= source.next()), attempt)
      if (next.done === true) return
      bytes += next.value.length
      if (bytes > MAX_REPLAYED_BYTES) read = undefined
      yield next.value
    }
  }
  return {
    input,
    mayRepeat: () => read !== undefined,
    [Symbol.dispose]() {
      disposed.abort()
      source.return().catch(() => {})
    },
  }
}

async function* bytesOf<Input>(
  inputs: Inputs<Input>,
  encode: (input: Input, index: number) => string,
): AsyncGenerator<Uint8Array, void, undefined> {
  let [index, text] = [0, '']
  for await (const input of inputs) {
    text += `${encode(input, index++)}\n`
    if (text.length < BATCH_CHARS) continue
    yield* chunksOf(text)
    text = ''
  }
  if (text !== '') yield* chunksOf(text)
}
