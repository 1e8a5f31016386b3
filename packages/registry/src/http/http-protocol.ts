import type { HttpRequest } from './request.ts'

/** A response. A protocol may cache it and return it many times. */
export interface Answer {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Buffer | string
}

/**
 * What a request needs. `browse` looks up services, which every user of this machine may do unless the operator has set a
 * token. `read` and `write` always need the proof.
 */
export type Need = 'browse' | 'read' | 'write'

/** One HTTP API. `HttpShell` does the rest: connections, access, limits and errors. */
export interface HttpProtocol {
  /** The protocol's own way to pass a token. A bearer token and the password of basic authentication always count. */
  tokenOf?(request: HttpRequest): string | undefined
  needs(request: HttpRequest): Need
  /** Whether a write only says that its client is alive. Such writes get no audit line. */
  isHeartbeat?(request: HttpRequest): boolean
  /** Throws `Refusal`, or another `ConclaveError`. */
  handle(request: HttpRequest): Answer | Promise<Answer>
  /** Answers a request that needs a token and has none. `undefined` refuses it, which is the default. */
  handleAnonymous?(request: HttpRequest): Promise<Answer | undefined>
  /** Formats an error. Default: plain text. */
  refuse?(status: number, message: string): Answer
  close?(): Promise<void>
}
