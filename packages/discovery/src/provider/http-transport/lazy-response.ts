// A web stream costs as much as a whole request, and `json()` needs none. So this `Response` creates its headers and its
// stream at their first use. It inherits from `Response` without calling that constructor: code that bypasses its members then
// throws, instead of reading an empty body.

import type { Head, Reply } from './exchange.ts'
import type { Hop } from './redirects.ts'
import type { ResponseBody } from './response-body.ts'

type Origin = Omit<Hop, 'request'>

/** All code that can still read the body holds this object. The connection holds only the body. */
interface Reader {
  readonly body: ResponseBody
}

const unreadBodies = new FinalizationRegistry<ResponseBody>(body => body.abort())
const BYTE_ORDER_MARK = 0xfeff
let NativeResponse: typeof Response | undefined

export function lazyResponse({ head, body, isBodiless }: Reply, { url, redirects, type }: Hop): Response {
  NativeResponse ??= inheritFromResponse()
  const reader = isBodiless ? undefined : { body }
  if (reader === undefined) body.abort()
  else if (body.isOpen) unreadBodies.register(reader, body, reader)
  return new LazyResponse(head, { url, redirects, type }, reader) as unknown as Response
}

class LazyResponse {
  readonly #head: Head
  readonly #origin: Origin
  /** Absent if there is no body, or if `#native` has it. */
  #reader: Reader | undefined
  #isConsumed = false
  #headers: Headers | undefined
  #native: Response | undefined

  constructor(head: Head, origin: Origin, reader: Reader | undefined) {
    this.#head = head
    this.#origin = origin
    this.#reader = reader
  }

  /** Returns a real `Response` with the same body and content type. */
  static nativeOf(response: LazyResponse): Response {
    if (response.#native !== undefined) return response.#native
    const type = response.headers.get('content-type')
    const body = response.#isConsumed ? '' : response.#reader && streamOf(response.#reader)
    response.#native = new NativeResponse!(
      body,
      type === null ? undefined : { headers: { 'content-type': type } },
    )
    response.#reader = undefined
    if (response.#isConsumed) void response.#native.arrayBuffer()
    return response.#native
  }

  get type(): string {
    return this.#origin.type
  }

  get url(): string {
    return this.#origin.url.href.split('#', 1)[0]!
  }

  get redirected(): boolean {
    return this.#origin.redirects > 0
  }

  get status(): number {
    return this.#head.status
  }

  get ok(): boolean {
    return this.#head.status >= 200 && this.#head.status < 300
  }

  get statusText(): string {
    return this.#head.statusText
  }

  get headers(): Headers {
    if (this.#headers !== undefined) return this.#headers
    const [headers, raw] = [new Headers(), this.#head.rawHeaders]
    for (let at = 0; at < raw.length; at += 2) headers.append(raw[at]!, raw[at + 1]!)
    return (this.#headers = headers)
  }

  get bodyUsed(): boolean {
    return this.#native?.bodyUsed ?? this.#isConsumed
  }

  clone(): Response {
    const copy = new LazyResponse(this.#head, this.#origin, undefined)
    copy.#native = LazyResponse.nativeOf(this).clone()
    copy.#headers = this.#headers && new Headers(this.#headers)
    return copy as unknown as Response
  }

  text(): Promise<string> {
    return this.#consume(decodeText) ?? LazyResponse.nativeOf(this).text()
  }

  json(): Promise<unknown> {
    return (
      this.#consume(bytes => JSON.parse(decodeText(bytes)) as unknown) ?? LazyResponse.nativeOf(this).json()
    )
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.#consume(bytes => new Uint8Array(bytes).buffer) ?? LazyResponse.nativeOf(this).arrayBuffer()
  }

  /** Returns `undefined` unless the body is untouched. */
  #consume<Value>(convert: (bytes: Buffer) => Value): Promise<Value> | undefined {
    const reader = this.#reader
    if (reader === undefined) return undefined
    this.#reader = undefined
    this.#isConsumed = true
    if (reader.body.isOpen) unreadBodies.unregister(reader)
    return reader.body.readAll().then(convert)
  }
}

/** Runs at the first response, because the first use of `Response` loads undici. Returns the class of Node.js. */
function inheritFromResponse(): typeof Response {
  let Native = Response
  // Hono's server replaces the global with a subclass, whose members rely on its own constructor.
  while (isSubclass(Native)) Native = Object.getPrototypeOf(Native) as typeof Response
  const own = LazyResponse.prototype
  for (const [name, { get, value }] of Object.entries(Object.getOwnPropertyDescriptors(Native.prototype))) {
    if (Object.hasOwn(own, name)) continue
    const member = (get ?? value) as (...parameters: unknown[]) => unknown
    const forward = function (this: LazyResponse, ...parameters: unknown[]): unknown {
      return member.apply(LazyResponse.nativeOf(this), parameters)
    }
    const descriptor = get === undefined ? { value: forward, writable: true } : { get: forward }
    Object.defineProperty(own, name, { ...descriptor, configurable: true })
  }
  Object.setPrototypeOf(own, Native.prototype)
  own.constructor = Native
  return Native
}

/** A base class inherits from `Function.prototype`, which is another object in the sandboxes of Jest and Vitest. */
function isSubclass(constructor: object): boolean {
  return Object.hasOwn(Object.getPrototypeOf(constructor) as object, 'prototype')
}

function streamOf(reader: Reader): ReadableStream<Uint8Array> {
  let isCancelled = false
  return new ReadableStream({
    type: 'bytes',
    async pull(controller) {
      const bytes = await reader.body.read()
      if (isCancelled) return
      // The stream takes over the memory of a chunk, which a `Buffer` may share with others.
      if (bytes !== undefined) return controller.enqueue(new Uint8Array(bytes))
      controller.close()
      controller.byobRequest?.respond(0)
    },
    cancel(reason) {
      isCancelled = true
      reader.body.abort(reason)
    },
  })
}

function decodeText(bytes: Buffer): string {
  const text = bytes.toString()
  return text.charCodeAt(0) === BYTE_ORDER_MARK ? text.slice(1) : text
}
