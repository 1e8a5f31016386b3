import { createReadStream, read, ReadStream } from 'node:fs'
import type { Readable } from 'node:stream'

/**
 * Standard input, as a stream that its reader may destroy. If it is a file, destroying `process.stdin` closes descriptor 0
 * on Node.js 26. A later socket then gets that number, and the process aborts when the socket closes.
 */
export function standardInput(): Readable {
  const stdin: Readable = process.stdin
  if (!(stdin instanceof ReadStream)) return stdin
  return createReadStream('', { fd: 0, fs: { read, close: (_fd: number, done: () => void) => done() } })
}
