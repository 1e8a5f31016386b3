import { closeSync, openSync, readSync } from 'node:fs'
import { codeOf, decodeText, messageOf, TEXT_LIMITS, UsageError } from '@conclave/core'

const PEM_START = '-----BEGIN'

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a folder',
  EACCES: 'you may not read it',
}

/** Reads a user's file as `decodeText` does. The file can also be a pipe or a device without an end. */
export function readTextFile(path: string): string {
  return decodeText(readBytes(path), path)
}

/** Reads a certificate or a key. Throws `UsageError` if the file has neither. */
export function readPemFile(path: string): string {
  const bytes = readBytes(path)
  // PEM is ASCII, but the comments around it can have any encoding.
  const text = bytes.includes(PEM_START) ? bytes.toString() : decodeText(bytes, path)
  // With an empty `ca`, Node.js trusts its usual authorities.
  if (text === '' || text.includes(PEM_START)) return text.replace(/^\uFEFF/, '')
  throw new UsageError(`${path} is no PEM file: it has no line that starts with ${PEM_START}`)
}

function readBytes(path: string): Buffer {
  try {
    return readUpTo(path, TEXT_LIMITS.maxBytes + 1)
  } catch (error) {
    throw unreadable(path, error)
  }
}

/** The error for a file that the system cannot open or read. */
export function unreadable(path: string, error: unknown): UsageError {
  const code = codeOf(error) ?? messageOf(error)
  const cause = CAUSES[code]
  return new UsageError(`cannot read ${path} (${code})${cause === undefined ? '' : `: ${cause}`}`, error)
}

function readUpTo(path: string, maxBytes: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const buffer = Buffer.allocUnsafe(65_536)
    const chunks: Buffer[] = []
    for (let totalBytes = 0; totalBytes < maxBytes;) {
      const length = readSync(file, buffer)
      if (length === 0) break
      chunks.push(Buffer.from(buffer.subarray(0, length)))
      totalBytes += length
    }
    return Buffer.concat(chunks)
  } finally {
    closeSync(file)
  }
}
