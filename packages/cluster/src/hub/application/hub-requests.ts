import {
  closedClusterError,
  DEFAULT_OUTAGE_MS,
  hubOf,
  sheddable,
  type HubDialer,
  type ZooKeeper,
} from '@conclave/client'
import {
  Backoff,
  Cancellation,
  ClosedError,
  codeOf,
  ConclaveError,
  currentActor,
  followWeakly,
  sleep,
  uuid,
  YoungMap,
  type Outcome,
  type Platform,
  type Timer,
} from '@conclave/core'
import { budgetRefusal, isBudgetRefusal } from '../protocol/budget-refusal.ts'
import { Exchange, ExchangeCut } from '../protocol/exchange.ts'
import type { Envelope, ProcedureName, Procedures } from '../protocol/procedures.ts'
import { onlyReads } from '../protocol/scopes.ts'
import { unpackError, type PackedError } from '../protocol/sent-errors.ts'
import { ResendQueue } from './resend-queue.ts'
import { isRefusal } from './seat.ts'

const RETRY_BACKOFF = { baseMs: 20, maxMs: 1_000 }
const NEVER: Timer = { cancel() {} }

export interface HubRequestOptions {
  readonly signal?: AbortSignal | undefined
  /** Takes the place of `signal`. */
  readonly cancellation?: Cancellation
  /** Called in each attempt whose input the hub wants. */
  readonly input?: (signal: AbortSignal) => Iterable<unknown> | AsyncIterable<unknown>
  /** Asked after each attempt that the hub may have begun. Default: the request is safe to repeat. */
  readonly mayRepeat?: () => boolean
  /** After a broken tunnel, the hub is first asked for the answer. Such a request must have no input and no items. */
  readonly isResumable?: true
  /** The request waits for as long as the hub is away. */
  readonly isPatient?: true
}

type AskOptions = HubRequestOptions & { readonly onItem?: ((item: never) => unknown) | undefined }
type Args<Name extends ProcedureName> = Parameters<Procedures[Name]>
type Result<Name extends ProcedureName> = ReturnType<Procedures[Name]>

/** For a request whose repetition would act twice, or fail. */
export const ONCE: HubRequestOptions = { mayRepeat: () => false }
/** Like `ONCE`, but the next tunnel fetches the answer. */
export const RESUMED: HubRequestOptions = { ...ONCE, isResumable: true }

/** Sends requests to a hub, and repeats them during an outage and while the hub has no memory for them. */
export class HubRequests {
  readonly outageMs: number
  readonly #dialer: HubDialer
  readonly #cluster: string
  readonly #platform: Pick<Platform, 'clock' | 'random'>
  readonly #open = new YoungMap<Cancellation, true>()
  readonly #resends: ResendQueue
  #closedWith: Error | undefined

  constructor(zk: ZooKeeper, cluster: string, outageMs: number = DEFAULT_OUTAGE_MS) {
    this.outageMs = outageMs
    this.#dialer = hubOf(zk)!
    this.#cluster = cluster
    this.#platform = zk.platform
    this.#resends = new ResendQueue(zk.platform.clock)
  }

  /** A patient request is never shed, because it serves a worker or the whole connection. */
  ask<Name extends ProcedureName>(
    name: Name,
    args: Args<Name>,
    options: AskOptions = {},
  ): Promise<Result<Name>> {
    if (options.isPatient === true) return this.#ask(name, args, options)
    const abortOutcome = onlyReads(name) ? 'not-applied' : 'unknown'
    const call = { what: `the request '${name}'`, signal: options.signal, abortOutcome } as const
    return sheddable({ platform: this.#platform }, call, signal =>
      this.#ask(name, args, { ...options, signal }),
    )
  }

  async #ask<Name extends ProcedureName>(
    name: Name,
    args: Args<Name>,
    options: AskOptions,
  ): Promise<Result<Name>> {
    const items = this.read(name, args, options)
    for (;;) {
      const next = await items.next()
      if (next.done === true) return next.value
      try {
        await options.onItem?.(next.value as never)
      } catch (error) {
        await items.throw(error)
      }
    }
  }

  /** A repeated request yields its items again. Throws `HUB_UNREACHABLE`, and what the hub throws. */
  async *read<Name extends ProcedureName>(
    name: Name,
    args: Args<Name>,
    options: HubRequestOptions = {},
  ): AsyncGenerator<unknown, Result<Name>, undefined> {
    if (this.#closedWith !== undefined) throw this.#closedWith
    const { clock, random } = this.#platform
    const id = options.isResumable && uuid(random)
    const envelope: Envelope = { cluster: this.#cluster, by: currentActor(), args, id }
    let isResuming = false
    const backoff = new Backoff(random, RETRY_BACKOFF)
    const ending = new Cancellation(options.cancellation ?? (options.signal && followWeakly(options.signal)))
    let exchange: Exchange | undefined
    let [outcome, reason]: [Outcome, string] = ['not-applied', 'it does not answer']
    let overload: Error | undefined
    const onLate = (): void => {
      if (exchange?.hasConnected === true && !exchange.cut.isAborted) deadline = undefined
      else
        ending.abort(overload ?? unreachable(`the hub was away for ${this.outageMs} ms: ${reason}`, outcome))
    }
    const checkRepeat = (): void => {
      if (options.mayRepeat?.() === false)
        throw unreachable(`the connection to the hub broke during '${name}': ${reason}`, outcome)
    }
    const pause = (): Promise<void> =>
      overload === undefined
        ? sleep(clock, backoff.nextDelayMs(), ending.signal)
        : this.#resends.wait(ending.signal)
    const newDeadline = (): Timer =>
      options.isPatient === true ? NEVER : clock.setTimer(this.outageMs, onLate)
    let deadline: Timer | undefined = newDeadline()
    ending.onAbort(reason => exchange?.abort(reason))
    this.#open.set(ending, true)
    try {
      for (; ; await pause()) {
        ending.throwIfAborted()
        exchange = new Exchange(this.#dialer.open(isResuming ? 'resume' : name))
        try {
          const sent = isResuming ? { ...envelope, args: [id] } : envelope
          return (yield* attempt(exchange, sent, options)) as Result<Name>
        } catch (error) {
          // An earlier attempt may have been applied.
          overload = isBudgetRefusal(error) ? budgetRefusal(outcome) : undefined
          if (overload !== undefined) {
            exchange.abort()
            exchange = undefined
            // The deadline may have passed during this attempt.
            if (deadline === undefined) onLate()
            continue
          }
          if (isResuming && codeOf(error) === 'ANSWER_LOST') {
            exchange.abort()
            isResuming = false
            checkRepeat()
            continue
          }
          if (!(error instanceof ExchangeCut)) throw error
          if (isRefusal(error.cause)) throw error.cause
          reason = error.message
          if (!exchange.hasConnected) continue
          outcome = 'unknown'
          if (id === undefined) checkRepeat()
          else isResuming = true
          deadline?.cancel()
          deadline = newDeadline()
        }
      }
    } catch (error) {
      const isUnderWay = !onlyReads(name) && (exchange?.hasConnected === true || outcome === 'unknown')
      throw isUnderWay && error instanceof ClosedError ? closedClusterError('unknown') : error
    } finally {
      deadline?.cancel()
      this.#open.delete(ending)
      ending.detach()
      exchange?.abort()
    }
  }

  /** All requests end with this error. */
  close(error: Error): void {
    this.#closedWith ??= error
    for (const ending of this.#open.keys()) ending.abort(error)
  }
}

async function* attempt(
  exchange: Exchange,
  envelope: Envelope,
  { input }: HubRequestOptions,
): AsyncGenerator<unknown, unknown, undefined> {
  const sendInput = async (): Promise<void> => {
    for await (const item of input?.(exchange.cut.signal) ?? []) await exchange.sendItem(item)
    await exchange.send('end')
  }
  const abort = (error: unknown): void => exchange.abort(error)
  exchange.send('value', envelope).catch(abort)
  for (;;) {
    const { kind, value } = await exchange.receive()
    if (kind === 'end') {
      exchange.finish()
      return value
    }
    if (kind === 'error') throw unpackError(value as PackedError)
    if (kind === 'want') sendInput().catch(abort)
    else yield value
  }
}

function unreachable(message: string, outcome: Outcome): ConclaveError {
  return new ConclaveError(message, { code: 'HUB_UNREACHABLE', outcome, retryable: true })
}
