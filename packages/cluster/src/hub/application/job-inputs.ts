import { orAborted } from '@conclave/core'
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
): HubRequestOptions & Disposable {
  if (Array.isArray(inputs)) return { input: () => bytesOf(inputs, encode), [Symbol.dispose]: () => {} }
  const source = bytesOf(inputs, encode)
  /** Promises, because an attempt can end while it waits for the source. */
  let read: Promise<IteratorResult<Uint8Array>>[] | undefined = []
  async function* input(signal: AbortSignal): AsyncGenerator<Uint8Array> {
    for (let [at, bytes] = [0, 0]; ; at++) {
      const next = await orAborted(read === undefined ? source.next() : (read[at] ??= source.next()), signal)
      if (next.done === true) return
      bytes += next.value.length
      if (bytes > MAX_REPLAYED_BYTES) read = undefined
      yield next.value
    }
  }
  return {
    input,
    mayRepeat: () => read !== undefined,
    // Not awaited: a busy source may never answer.
    [Symbol.dispose]: () => void source.return().catch(() => {}),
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
