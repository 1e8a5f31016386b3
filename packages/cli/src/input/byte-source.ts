import { createReadStream } from 'node:fs'
import { addAbortSignal } from 'node:stream'
import { unreadable } from '@conclave/host/base/text-file'
import { standardInput } from './standard-input.ts'

/** The bytes that a command reads, and their name in messages. */
export interface ByteSource {
  readonly name: string
  readonly bytes: AsyncIterable<Uint8Array>
}

/**
 * A file, or standard input for `-` and `undefined`. Reading throws `UsageError` if the system refuses, and the signal's
 * reason after an abort.
 */
export function byteSource(file: string | undefined, signal: AbortSignal): ByteSource {
  const path = file === '-' ? undefined : file
  const name = path ?? 'the input'
  async function* read(): AsyncGenerator<Uint8Array> {
    try {
      yield* addAbortSignal(signal, path === undefined ? standardInput() : createReadStream(path))
    } catch (error) {
      signal.throwIfAborted()
      throw unreadable(name, error)
    }
  }
  return { name, bytes: read() }
}
