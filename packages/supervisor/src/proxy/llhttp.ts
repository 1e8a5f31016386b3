// Binds llhttp, the HTTP parser of Node.js, in the WebAssembly build that undici ships. Nothing else of undici is used.

// @ts-expect-error The file has no declaration.
import { default as llhttpCode } from 'undici/lib/llhttp/llhttp-wasm.js'
import { MAX_INPUT_BYTES, type Scanner, type ScannerCallbacks } from './scanner.ts'

const TYPE_RESPONSE = 2
const OK = 0
const SKIP_BODY = 1
const PAUSED = 21

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  malloc(bytes: number): number
  llhttp_alloc(type: number): number
  llhttp_free(parser: number): void
  llhttp_reset(parser: number): void
  llhttp_execute(parser: number, at: number, length: number): number
  llhttp_get_error_pos(parser: number): number
  llhttp_get_error_reason(parser: number): number
  llhttp_message_needs_eof(parser: number): number
}

/** The types of Node.js lack this global. */
declare const WebAssembly: {
  Module: new (code: Uint8Array) => object
  Instance: new (module: object, imports: object) => { readonly exports: Exports }
}

/** All parsers of a thread share one instance. A parser is a pointer into the instance's memory. */
export class Llhttp {
  readonly #exports: Exports
  readonly #inputAt: number
  #view: Buffer = Buffer.alloc(0)
  #input = ''
  #callbacks: ScannerCallbacks | undefined

  constructor() {
    const span =
      (deliver: (callbacks: ScannerCallbacks, text: string) => void) =>
      (_parser: number, at: number, length: number): number => {
        const start = at - this.#inputAt
        deliver(this.#callbacks!, this.#input.slice(start, start + length))
        return OK
      }
    const env = {
      wasm_on_message_begin: () => OK,
      wasm_on_url: () => OK,
      wasm_on_status: span((callbacks, text) => callbacks.onReason(text)),
      wasm_on_header_field: span((callbacks, text) => callbacks.onHeaderName(text)),
      wasm_on_header_value: span((callbacks, text) => callbacks.onHeaderValue(text)),
      wasm_on_headers_complete: (_parser: number, status: number, _upgrade: number, keepAlive: number) =>
        this.#callbacks!.onHeadersComplete(status, keepAlive !== 0) ? OK : SKIP_BODY,
      wasm_on_body: span((callbacks, text) => callbacks.onBody(text)),
      wasm_on_message_complete: () => {
        this.#callbacks!.onMessageComplete()
        return PAUSED
      },
    }
    this.#exports = new WebAssembly.Instance(new WebAssembly.Module(llhttpCode), { env }).exports
    this.#inputAt = this.#exports.malloc(MAX_INPUT_BYTES)
  }

  createScanner(): Scanner {
    const parser = this.#exports.llhttp_alloc(TYPE_RESPONSE)
    return {
      execute: (bytes, callbacks) => this.#execute(parser, bytes, callbacks),
      needsEof: () => this.#exports.llhttp_message_needs_eof(parser) !== 0,
      free: () => this.#exports.llhttp_free(parser),
    }
  }

  #execute(parser: number, bytes: Buffer, callbacks: ScannerCallbacks): number | string {
    const exports = this.#exports
    this.#memory().set(bytes, this.#inputAt)
    this.#input = bytes.toString('latin1')
    this.#callbacks = callbacks
    const code = exports.llhttp_execute(parser, this.#inputAt, bytes.length)
    this.#input = ''
    if (code === OK) return bytes.length
    if (code !== PAUSED) return this.#readString(exports.llhttp_get_error_reason(parser))
    const used = exports.llhttp_get_error_pos(parser) - this.#inputAt
    exports.llhttp_reset(parser)
    return used
  }

  #memory(): Buffer {
    // A growing memory detaches its buffer, which empties the view.
    if (this.#view.length === 0) this.#view = Buffer.from(this.#exports.memory.buffer)
    return this.#view
  }

  #readString(at: number): string {
    const memory = this.#memory()
    return memory.toString('latin1', at, memory.indexOf(0, at))
  }
}
