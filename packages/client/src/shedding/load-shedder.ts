// Requests that wait for an absent server must not fill the stable port, which also serves other routes. So while a call is
// blocked and the agent reports the replica as crowded, a new call fails at once. The port may already be full when the client
// notices a silent server, so the newest waiting calls fail too, until the crowding ends.

import { setMaxListeners } from 'node:events'
import {
  AGENT_LINK_VARIABLE,
  agentVariable,
  agentVerdict,
  awaitAgentVerdict,
  onNextTurn,
  type Clock,
  type Outcome,
  type Timer,
} from '@conclave/core'
import { AbortedError, ConnectionLossError } from '../errors.ts'
import type { ConnectionState } from '../session/connection-state.ts'
import {
  currentRequest,
  followRequests,
  isOpen,
  outsideRequests,
  type RequestContext,
} from './request-context.ts'

/** Each round evicts this share of the blocked calls. The interval gives the agent time for its next verdict. */
const EVICTED_SHARE = 1 / 8
const EVICTION_INTERVAL_MS = 100

/** A call that may wait for a server. @internal */
export interface SheddableCall {
  /** Names the call in its error. */
  readonly what: string
  /** The caller's signal. */
  readonly signal?: AbortSignal | undefined
  /** Returns why the call is blocked although the client is connected. */
  readonly obstacle?: () => string | undefined
  /** The outcome after an eviction. Default: that of the call's own `AbortedError`, or else `unknown`. */
  readonly abortOutcome?: Outcome
  /** Default: a `ConnectionLossError`, after which every recipe retries its background work. */
  readonly errorOf?: (message: string, outcome: Outcome) => Error
}

type Send<Result> = (signal: AbortSignal | undefined) => Promise<Result>

interface WaitingCall {
  readonly call: SheddableCall
  readonly request: RequestContext
  readonly evict: (obstacle: string) => void
}

/** By the `platform` of the client, which each client has for itself. */
const shedders = new WeakMap<object, LoadShedder>()

/** Runs `send`, unless the call is shed. The calls inside `send` are never shed separately, so its outcome stays true. @internal */
export function sheddable<Result>(
  { platform }: { readonly platform: object },
  call: SheddableCall,
  send: Send<Result>,
): Promise<Result> {
  return shedders.get(platform)?.run(call, send) ?? send(call.signal)
}

/** Sheds the calls of one client. */
export class LoadShedder {
  readonly #clock: Clock
  readonly #state: () => ConnectionState
  /** Oldest first. */
  readonly #waiting = new Set<WaitingCall>()
  #unfollow: (() => void) | undefined
  #nextRound: Timer | undefined

  constructor(platform: { readonly clock: Clock }, state: () => ConnectionState) {
    this.#clock = platform.clock
    this.#state = state
    shedders.set(platform, this)
  }

  get isEnabled(): boolean {
    return this.#unfollow !== undefined
  }

  /** Only an agent reports crowding, so other processes need not pay for following their requests. */
  start(): void {
    if (agentVariable(AGENT_LINK_VARIABLE) === undefined) return
    this.#unfollow = followRequests()
    void awaitAgentVerdict()
  }

  close(): void {
    this.#unfollow?.()
    this.#unfollow = undefined
    this.#nextRound?.cancel()
  }

  run<Result>(call: SheddableCall, send: Send<Result>): Promise<Result> {
    if (!this.isEnabled) return send(call.signal)
    const request = currentRequest()
    if (!isOpen(request) || !isLive(call.signal)) return send(call.signal)
    return this.#refuse(call) ?? this.#admit(call, request, send)
  }

  /** Rejects in the next turn of the event loop, so that a retry loop without a pause cannot freeze the process. */
  #refuse(call: SheddableCall): Promise<never> | undefined {
    const obstacle = isCrowded() ? this.#obstacleOf(call) : undefined
    if (obstacle === undefined) return undefined
    const error = shedError(call, `was not sent: ${obstacle}`, 'not-applied')
    return new Promise((_resolve, reject) => onNextTurn(() => reject(error)))
  }

  async #admit<Result>(call: SheddableCall, request: RequestContext, send: Send<Result>): Promise<Result> {
    const { signal } = call
    const ending = new AbortController()
    let evictedFor: string | undefined
    const end = (reason: unknown): void => {
      this.#waiting.delete(waiting)
      ending.abort(reason)
    }
    const onAbort = (): void => end(signal!.reason)
    const evict = (obstacle: string): void => {
      evictedFor = obstacle
      end(new AbortedError({ outcome: 'unknown' }))
    }
    const waiting = { call, request, evict }
    this.#waiting.add(waiting)
    if (signal !== undefined) setMaxListeners(0, signal)
    signal?.addEventListener('abort', onAbort)
    try {
      return await outsideRequests(() => {
        this.#scheduleRound()
        return send(ending.signal)
      })
    } catch (error) {
      if (evictedFor === undefined || !(error instanceof AbortedError)) throw error
      throw shedError(call, `has stopped waiting: ${evictedFor}`, call.abortOutcome ?? error.outcome)
    } finally {
      this.#waiting.delete(waiting)
      signal?.removeEventListener('abort', onAbort)
    }
  }

  #scheduleRound(): void {
    const onRound = (): void => {
      this.#nextRound = undefined
      if (isCrowded()) this.#evictNewest()
      if (this.#waiting.size > 0) this.#scheduleRound()
    }
    this.#nextRound ??= this.#clock.setTimer(EVICTION_INTERVAL_MS, onRound, { unref: true })
  }

  #evictNewest(): void {
    const blocked = [...this.#waiting].flatMap(({ call, request, evict }) => {
      const obstacle = isOpen(request) ? this.#obstacleOf(call) : undefined
      return obstacle === undefined ? [] : [{ obstacle, evict }]
    })
    for (const { obstacle, evict } of blocked.slice(-Math.ceil(blocked.length * EVICTED_SHARE)))
      evict(obstacle)
  }

  #obstacleOf(call: SheddableCall): string | undefined {
    return this.#state() === 'connected' ? call.obstacle?.() : 'no coordination server can be reached'
  }
}

function isCrowded(): boolean {
  return agentVerdict()?.isCrowded === true
}

/** A call reports an aborted or invalid signal itself. */
function isLive(signal: unknown): boolean {
  return signal === undefined || (signal instanceof AbortSignal && !signal.aborted)
}

function shedError({ what, errorOf }: SheddableCall, fate: string, outcome: Outcome): Error {
  const message = `${what} ${fate}, and this replica has too many pending requests`
  return errorOf?.(message, outcome) ?? new ConnectionLossError({ outcome }, message)
}
