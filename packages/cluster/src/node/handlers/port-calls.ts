import {
  ClosedError,
  codeOf,
  ConclaveError,
  deferred,
  messageOf,
  UsageError,
  type Deferred,
} from '@conclave/core'
import type { Port } from '../../run/borrowed-thread.ts'

/** An error on its way to another thread. Cloning would drop its class and its code. */
export interface SentError {
  readonly name: string
  readonly message: string
  readonly code: string | undefined
}

type Message =
  /** The number 0 asks for no answer. */
  | { readonly number: number; readonly name: string; readonly parameters: unknown[] }
  | {
      readonly number: number
      readonly name?: undefined
      readonly value?: unknown
      readonly error?: SentError
    }

type Functions<Api> = { readonly [Name in keyof Api]: (...parameters: never[]) => unknown }

/** Calls the functions that the other end of a port serves, and serves functions to it. */
export class PortCalls<Remote extends Functions<Remote>> {
  readonly #port: Port
  readonly #open = new Map<number, Deferred<unknown>>()
  #lastNumber = 0
  #failure: Error | undefined

  constructor(port: Port, served: object) {
    this.#port = port
    port.on('message', (message: Message) => {
      if (message.name !== undefined) return void this.#serve(served, message)
      const open = this.#open.get(message.number)
      this.#open.delete(message.number)
      if (message.error === undefined) open?.resolve(message.value)
      else open?.reject(receiveError(message.error))
    })
  }

  async call<Name extends keyof Remote>(
    name: Name,
    parameters: Parameters<Remote[Name]>,
    transfer?: readonly object[],
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#failure !== undefined) throw this.#failure
    const open = deferred<unknown>()
    this.#port.postMessage({ number: ++this.#lastNumber, name, parameters }, transfer)
    this.#open.set(this.#lastNumber, open)
    return (await open.promise) as Awaited<ReturnType<Remote[Name]>>
  }

  /** Calls a function without waiting for it. */
  tell<Name extends keyof Remote>(name: Name, ...parameters: Parameters<Remote[Name]>): void {
    this.#port.postMessage({ number: 0, name, parameters })
  }

  /** Rejects the open calls, and all later ones. */
  close(failure: Error = new ClosedError('the node of the workers')): void {
    this.#failure ??= failure
    for (const open of this.#open.values()) open.reject(failure)
    this.#open.clear()
    this.#port.close()
  }

  async #serve(
    served: object,
    { number, name, parameters }: Message & { readonly name: string },
  ): Promise<void> {
    try {
      const value: unknown = await Reflect.apply(
        Reflect.get(served, name) as () => unknown,
        served,
        parameters,
      )
      if (number !== 0) this.#port.postMessage({ number, value })
    } catch (error) {
      if (number !== 0) this.#port.postMessage({ number, error: sendError(error) })
    }
  }
}

export function sendError(error: unknown): SentError {
  return {
    name: error instanceof Error ? error.name : 'Error',
    message: messageOf(error),
    code: codeOf(error),
  }
}

export function receiveError({ name, message, code }: SentError): Error {
  if (code === 'USAGE') return new UsageError(message)
  return Object.assign(code === undefined ? new Error(message) : new ConclaveError(message, { code }), {
    name,
  })
}
