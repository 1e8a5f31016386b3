// The conversation between `restart` and the agent of an ecosystem file. It uses one connection to the control port, so the
// agent forgets the caller's variables if the caller is lost. The variables never pass through a server.

import {
  codeOf,
  ConclaveError,
  connectSealed,
  deferred,
  messageOf,
  nodeClock,
  UsageError,
  type Deferred,
  type SealedPeer,
  type Timer,
} from '@conclave/core'
import type { Variables } from '../plan/caller-variables.ts'
import type { AgentEntry } from '../entries/agent-entries.ts'
import { ANSWER_TIMEOUT_MS, unanswered, type ControlRequest } from './control-client.ts'

const HEARTBEAT_INTERVAL_MS = 2_000

export interface Outcome {
  readonly news: readonly string[]
  readonly warnings: readonly string[]
  /** One sentence for each app that has not started. */
  readonly failures: readonly string[]
  /** The last output of those apps, with one byte in each character. */
  readonly output: string
}

export interface FilePlan {
  /** The apps of the file, in its order. */
  readonly apps: readonly { readonly name: string; readonly instances: number; readonly isKept: boolean }[]
  /** The apps that have left the file. */
  readonly removed: readonly string[]
  /** 0.10.0 commands read this. Without it, the agent is too old. */
  readonly canRollBack?: true
  readonly warnings: readonly string[]
}

/** What the agent does for one connection. A caller that applies the file calls `plan`, `start` and `finish`, in this order. */
export interface FileService {
  /** Says how the caller's variables would change an app, without changing anything. */
  compare(request: { readonly name: string; readonly variables: Variables }): Promise<readonly string[]>
  /** Checks the file. Restarts then apply it with these variables, until the connection ends. */
  plan(request: {
    readonly variables: Variables
    readonly prunes: boolean
    readonly environment: string | undefined
  }): Promise<FilePlan>
  /** Starts the apps that need a new agent. */
  start(): Promise<Outcome>
  /** Waits for added replicas, and prunes. */
  finish(): Promise<Outcome>
  /** Restores the apps that have ended early, and says what runs again. A connection that ends before `finish` does the same. */
  rollBack(): Promise<Outcome>
}

interface Call {
  readonly method: keyof FileService
  readonly request: unknown
}

/** An answer without fields is a heartbeat. */
interface Answer {
  readonly result?: unknown
  readonly error?: { readonly message: string; readonly isUsage: boolean }
}

/** The agent's side. Returns the handler of the connection's further messages. */
export function serveFileSession(
  peer: SealedPeer,
  open: ((closed: AbortSignal) => FileService) | undefined,
): (message: unknown) => void {
  const closed = new AbortController()
  const service = open?.(closed.signal)
  const answer = (message: Answer): void => peer.send(message)
  const beat = (): void => {
    answer({})
    if (!closed.signal.aborted) nodeClock.setTimer(HEARTBEAT_INTERVAL_MS, beat, { unref: true })
  }
  peer.socket.on('close', () => closed.abort())
  answer({ result: null })
  beat()
  return message => {
    const { method, request } = message as Call
    const call = async (): Promise<unknown> => {
      if (service === undefined)
        throw new Error('the agent is still starting its apps; try again when they are ready')
      return service[method](request as never)
    }
    call().then(
      result => answer({ result }),
      (error: unknown) =>
        answer({ error: { message: messageOf(error), isUsage: codeOf(error) === 'USAGE' } }),
    )
  }
}

/** The command's side. */
export class FileSession implements Disposable {
  readonly entry: AgentEntry
  readonly #peer: SealedPeer | undefined
  #pending: Deferred<unknown> = deferred()
  #failure: Error | undefined
  #silence: Timer | undefined

  private constructor(entry: AgentEntry) {
    this.entry = entry
    this.#peer = connectSealed(entry.control, answer => this.#onAnswer(answer as Answer))
    this.#peer?.socket.on('close', () =>
      this.#fail(new ConclaveError(`the agent of ${entry.file} has ended`, { code: 'AGENT_UNREACHABLE' })),
    )
    this.#awaitSign()
  }

  /** The port accepts a long message only after a short one has shown the key. */
  static async open(entry: AgentEntry, signal: AbortSignal): Promise<FileSession> {
    const session = new FileSession(entry)
    signal.addEventListener('abort', () => session.#fail(signal.reason as Error))
    await session.#send({ type: 'file' } satisfies ControlRequest)
    return session
  }

  call<Method extends keyof FileService>(
    method: Method,
    ...[request]: Parameters<FileService[Method]>
  ): ReturnType<FileService[Method]> {
    return this.#send({ method, request } satisfies Call) as ReturnType<FileService[Method]>
  }

  [Symbol.dispose](): void {
    this.#silence?.cancel()
    this.#peer?.socket.destroy()
  }

  #send(message: object): Promise<unknown> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    this.#pending = deferred()
    this.#peer?.send(message)
    return this.#pending.promise
  }

  #onAnswer({ result, error }: Answer): void {
    this.#awaitSign()
    if (result !== undefined) this.#pending.resolve(result)
    if (error === undefined) return
    const { message, isUsage } = error
    this.#pending.reject(
      isUsage ? new UsageError(message) : new ConclaveError(message, { code: 'RESTART_FAILED' }),
    )
  }

  #awaitSign(): void {
    this.#silence?.cancel()
    this.#silence = nodeClock.setTimer(ANSWER_TIMEOUT_MS, () => this.#fail(unanswered(this.entry)))
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#pending.reject(this.#failure)
    this[Symbol.dispose]()
  }
}
