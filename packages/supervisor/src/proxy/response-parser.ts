import { Llhttp } from './llhttp.ts'
import { PlainScanner } from './plain-scanner.ts'
import type { Scanner, ScannerCallbacks } from './scanner.ts'

/** Counts the status line, the headers and the empty line. */
export const MAX_HEAD_BYTES = 64 * 1024

export interface ResponseHead {
  readonly status: number
  readonly reason: string
  /** Names and values, like `rawHeaders`. */
  readonly headers: readonly string[]
  readonly isKeepAlive: boolean
}

/** What one read has added to a response. */
export interface ResponsePart {
  head: ResponseHead | undefined
  /** Latin-1, without the framing of chunks. A string is freed sooner than a buffer, and shares a write with the head. */
  body: string
  isComplete: boolean
  /** The number of bytes that follow a complete response. */
  surplusBytes: number
  /** Why the response cannot continue after `head` and `body`. */
  failure: string | undefined
}

/** Compiled at the first connection, so that an idle port does not pay for it. It is `null` without WebAssembly. */
let llhttp: Llhttp | null | undefined
let onFallback: ((reason: string) => void) | undefined

/** Sets the function that learns why this thread uses the slower scanner. */
export function onScannerFallback(listener: (reason: string) => void): void {
  onFallback = listener
}

function createScanner(): Scanner {
  try {
    if (llhttp === undefined) llhttp = new Llhttp()
  } catch (error) {
    llhttp = null
    onFallback?.((error as Error).message)
  }
  return llhttp?.createScanner() ?? new PlainScanner()
}

/** Parses the responses of one connection. It skips interim responses and trailers. */
export class ResponseParser implements ScannerCallbacks {
  readonly #scanner: Scanner
  #part = emptyPart()
  #isHeadRequest = false
  #state: 'head' | 'interim' | 'body' = 'head'
  #headBytes = 0
  #reason = ''
  #headers: string[] = []

  constructor(scanner: Scanner = createScanner()) {
    this.#scanner = scanner
  }

  /** Whether the end of the connection would complete the response. */
  get endsAtClose(): boolean {
    return this.#state === 'body' && this.#scanner.needsEof()
  }

  /** Call it before each response. */
  expectResponseTo(method: string): void {
    this.#isHeadRequest = method === 'HEAD'
  }

  /** Takes at most `MAX_INPUT_BYTES`. Do not call it again after a failure. */
  parse(bytes: Buffer): ResponsePart {
    const part = this.#part
    this.#fill(part, bytes)
    // The parser lives long. If it kept the body, the garbage collector would move the body to the old generation.
    this.#part = emptyPart()
    return part
  }

  #fill(part: ResponsePart, bytes: Buffer): void {
    let offset = 0
    while (offset < bytes.length && !part.isComplete) {
      const isInHead = this.#state === 'head'
      const end = isInHead ? Math.min(bytes.length, offset + MAX_HEAD_BYTES - this.#headBytes) : bytes.length
      if (end === offset) {
        part.failure = `the replica's response headers exceed ${MAX_HEAD_BYTES / 1024} KiB`
        return
      }
      if (isInHead) this.#headBytes += end - offset
      const input = end - offset === bytes.length ? bytes : bytes.subarray(offset, end)
      const used = this.#scanner.execute(input, this)
      if (typeof used === 'string') {
        part.failure = `the replica's response is malformed: ${used}`
        return
      }
      offset += used
    }
    part.surplusBytes = bytes.length - offset
  }

  /** Call it exactly once. */
  free(): void {
    this.#scanner.free()
  }

  onReason(text: string): void {
    this.#reason += text
  }

  onHeaderName(text: string): void {
    this.#addToHeaders(text, 0)
  }

  onHeaderValue(text: string): void {
    this.#addToHeaders(text, 1)
  }

  onHeadersComplete(status: number, isKeepAlive: boolean): boolean {
    const isInterim = status >= 100 && status < 200 && status !== 101
    this.#state = isInterim ? 'interim' : 'body'
    if (!isInterim) this.#part.head = { status, reason: this.#reason, headers: this.#headers, isKeepAlive }
    this.#reason = ''
    this.#headers = []
    return !this.#isHeadRequest && status >= 200 && status !== 204 && status !== 304
  }

  onBody(text: string): void {
    this.#part.body += text
  }

  onMessageComplete(): void {
    this.#part.isComplete = this.#state === 'body'
    this.#state = 'head'
    this.#headBytes = 0
  }

  /** Names have even indexes, and values have odd indexes. */
  #addToHeaders(text: string, parity: 0 | 1): void {
    if (this.#state !== 'head') return
    const headers = this.#headers
    if (headers.length % 2 === parity) headers.push(text)
    else headers[headers.length - 1] += text
  }
}

function emptyPart(): ResponsePart {
  return { head: undefined, body: '', isComplete: false, surplusBytes: 0, failure: undefined }
}
