// A scanner in JavaScript, for processes that cannot run llhttp: `--jitless` turns WebAssembly off, and `ulimit -v` denies
// it the ten gigabytes of addresses that V8 reserves for its memory.

import type { Scanner, ScannerCallbacks } from './scanner.ts'

/** Bounds the lines of chunks and trailers, which the limit of the head does not cover. */
export const MAX_LINE_BYTES = 64 * 1024

const STATUS_LINE = /^HTTP\/1\.([01]) (\d{3})(?: ([^\r]*))?$/
const FIELD_LINE = /^([\w!#$%&'*+.^`|~-]+):([\t\x20-\x7e\x80-\xff]*)$/
const CHUNK_LINE = /^0*([\da-f]{1,13})(?:;[\t\x20-\x7e\x80-\xff]*)?$/i
const LENGTH = /^0*\d{1,15}$/

/** The states that read a line. The state `data` reads bytes of a body. */
type LineState = 'status' | 'header' | 'chunkSize' | 'chunkEnd' | 'trailer'

/** What the head says about the body and the connection. */
interface Framing {
  readonly status: number
  readonly isHttp11: boolean
  readonly connectionOptions: string[]
  length?: number
  lastCoding?: string
}

export class PlainScanner implements Scanner {
  #state: LineState | 'data' | 'complete' = 'status'
  #line = ''
  #framing: Framing = { status: 0, isHttp11: false, connectionOptions: [] }
  /** The rest of the body or of its current chunk. */
  #remainingBytes = 0

  execute(bytes: Buffer, callbacks: ScannerCallbacks): number | string {
    const input = bytes.toString('latin1')
    let at = 0
    while (at < input.length && this.#state !== 'complete') {
      if (this.#state === 'data') {
        const text = input.slice(at, at + this.#remainingBytes)
        at += text.length
        this.#takeData(text, callbacks)
        continue
      }
      const lineEnd = input.indexOf('\n', at) + 1
      const piece = input.slice(at, lineEnd === 0 ? undefined : lineEnd)
      at += piece.length
      this.#line += piece
      if (this.#line.length > MAX_LINE_BYTES) return 'Line too long'
      if (lineEnd === 0) break
      if (!this.#line.endsWith('\r\n')) return 'Missing expected CR'
      const failure = this.#takeLine(this.#state, this.#line.slice(0, -2), callbacks)
      if (failure !== undefined) return failure
      this.#line = ''
    }
    if (this.#state === 'complete') {
      this.#state = 'status'
      callbacks.onMessageComplete()
    }
    return at
  }

  needsEof(): boolean {
    return this.#remainingBytes === Infinity
  }

  free(): void {}

  #takeData(text: string, callbacks: ScannerCallbacks): void {
    callbacks.onBody(text)
    this.#remainingBytes -= text.length
    if (this.#remainingBytes === 0) this.#state = this.#framing.length === undefined ? 'chunkEnd' : 'complete'
  }

  /** Returns the description of a syntax error. */
  #takeLine(state: LineState, line: string, callbacks: ScannerCallbacks): string | undefined {
    switch (state) {
      case 'status':
        return line === '' ? undefined : this.#takeStatus(line, callbacks)
      case 'header':
        return line === '' ? this.#endHead(callbacks) : this.#takeHeader(line, callbacks)
      case 'chunkSize': {
        const size = CHUNK_LINE.exec(line)?.[1]
        if (size === undefined) return 'Invalid chunk size'
        this.#remainingBytes = Number.parseInt(size, 16)
        this.#state = this.#remainingBytes === 0 ? 'trailer' : 'data'
        return undefined
      }
      case 'chunkEnd':
        this.#state = 'chunkSize'
        return line === '' ? undefined : 'Chunk exceeds its size'
      case 'trailer':
        if (line === '') this.#state = 'complete'
        return line === '' || FIELD_LINE.test(line) ? undefined : 'Invalid trailer'
    }
  }

  #takeStatus(line: string, callbacks: ScannerCallbacks): string | undefined {
    const [, minor, status, reason = ''] = STATUS_LINE.exec(line) ?? []
    if (status === undefined) return 'Invalid status line'
    this.#framing = { status: Number(status), isHttp11: minor === '1', connectionOptions: [] }
    this.#state = 'header'
    callbacks.onReason(reason)
    return undefined
  }

  #takeHeader(line: string, callbacks: ScannerCallbacks): string | undefined {
    const [, name, padded] = FIELD_LINE.exec(line) ?? []
    if (name === undefined || padded === undefined) return 'Invalid header'
    const value = trimBlanks(padded)
    const framing = this.#framing
    switch (name.toLowerCase()) {
      case 'content-length':
        if (framing.length !== undefined) return 'Duplicate Content-Length'
        if (!LENGTH.test(value)) return 'Invalid Content-Length'
        framing.length = Number(value)
        break
      case 'transfer-encoding':
        framing.lastCoding = itemsOf(value).at(-1)!
        break
      case 'connection':
        framing.connectionOptions.push(...itemsOf(value))
    }
    callbacks.onHeaderName(name)
    callbacks.onHeaderValue(value)
    return undefined
  }

  #endHead(callbacks: ScannerCallbacks): string | undefined {
    const { status, isHttp11, connectionOptions, length, lastCoding } = this.#framing
    if (length !== undefined && lastCoding !== undefined) return 'Both Content-Length and Transfer-Encoding'
    const isChunked = lastCoding === 'chunked'
    const hasOwnEnd = isChunked || length !== undefined || status < 200 || status === 204 || status === 304
    const staysOpen = isHttp11
      ? !connectionOptions.includes('close')
      : connectionOptions.includes('keep-alive')
    const hasBody = callbacks.onHeadersComplete(status, staysOpen && hasOwnEnd) && length !== 0
    this.#state = !hasBody ? 'complete' : isChunked ? 'chunkSize' : 'data'
    if (this.#state === 'data') this.#remainingBytes = length ?? Infinity
    return undefined
  }
}

const itemsOf = (list: string): string[] => list.toLowerCase().split(',').map(trimBlanks)

/** `trim` would also remove the byte 0xA0, which occurs in UTF-8. */
function trimBlanks(text: string): string {
  const isBlank = (at: number): boolean => text[at] === ' ' || text[at] === '\t'
  let [start, end] = [0, text.length]
  while (start < end && isBlank(start)) start++
  while (end > start && isBlank(end - 1)) end--
  return text.slice(start, end)
}
