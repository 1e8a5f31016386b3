import { YoungMap, type Clock } from '@conclave/core'
import { LinkError } from '../base/link/link.ts'
import type { ServiceHandler } from '../base/link/worker-link.ts'
import type { Attempt, AttemptOutcome, AttemptSpec } from '../run/run-events.ts'
import type { TaskRunner } from '../run/task-runner.ts'
import type { CallAnswer, CallerMessage } from './call-messages.ts'
import { KeptAnswers } from './kept-answers.ts'

/** The limit of calls in flight, unless the node has more slots. Further calls are refused, so that their callers try other nodes. */
const MAX_CALLS = 1_000
const MAX_INPUT_BYTES = 64 * 1024 * 1024
/** A larger result waits until a caller that `fetches` has room for it. */
export const UNASKED_CHARS: number = 64 * 1024
/** Many calls are I/O-bound, so even a worker with one slot runs several calls at a time. */
export const MIN_CALL_SLOTS = 4

/**
 * The node counts the time without a link in ticks of this length. A blocked thread makes no ticks, so
 * callers can still reconnect afterwards.
 */
const TICK_MS = 250
/** How long a call runs without its caller, and how long the caller can still learn how the call has ended. */
export const UNLINKED_MS = { run: 5_000, answer: 60_000 }

export type CallRunner = Pick<TaskRunner, 'reserveIds' | 'step'>

type Send = (answer: CallAnswer, lines?: readonly string[], isFollowed?: boolean) => void

export interface CallServerOptions {
  readonly clock: Clock
  /** Identifies this process. */
  readonly incarnation: string
  readonly runner: CallRunner
  /** Returns `undefined` unless the pool has a handler for the task. */
  readonly runnerOfPool?: (pool: string, task: string) => CallRunner | undefined
  /** How many calls run at a time. */
  readonly slots: number
  /** The term of the latest known leader. */
  readonly leaderToken: () => bigint
  /** While this is true, no caller can reach the node, so the node keeps the calls of broken links. */
  readonly awaitsLeader?: () => boolean
  /** Returns a reason while the node's health checks fail. */
  readonly healthProblem?: () => string | undefined
}

interface OpenCall {
  readonly runner: CallRunner
  readonly attempt: Attempt
  readonly inputBytes: number
  /** Whether the caller asks again after a broken link. */
  readonly isResumable: boolean
  readonly fetches: boolean
  /** A large result, until its caller fetches it. */
  waiting?: AttemptOutcome
  link: CallerLink
  /**
   * Set once another caller has adopted the call. The first caller may still be alive, and must not take the
   * call back.
   */
  isAdopted?: true | undefined
}

interface CallerLink {
  readonly id: string
  readonly send: Send
  /** Set once the link has ended. */
  unlinkedMs?: number
}

/** Runs the calls of other processes, and answers them directly. */
export class CallServer {
  readonly #options: CallServerOptions
  readonly #calls = new YoungMap<string, OpenCall>()
  readonly #answers = new KeptAnswers()
  /**
   * The recent links, by id. The node knows each call that has come on them, unless its caller has cancelled
   * it.
   */
  readonly #links = new Map<string, CallerLink>()
  #inputBytes = 0
  #lastLink = 0
  #isTicking = false

  constructor(options: CallServerOptions) {
    this.#options = options
  }

  /** Serves one caller. */
  accept(send: Send): ServiceHandler & { readonly linkId: string } {
    const link: CallerLink = { id: `${this.#options.incarnation}/${++this.#lastLink}`, send }
    this.#links.set(link.id, link)
    return {
      linkId: link.id,
      onMessage: (message, lines) => this.#onMessage(message as CallerMessage, lines, link),
      onClose: () => {
        link.unlinkedMs = 0
        this.#cancel(this.#callsOf(link).filter(callId => !this.#calls.get(callId)!.isResumable))
        this.#plan()
      },
    }
  }

  /** Each caller gets its answers in one write. That write happens at once, because the next call may block the thread. */
  answerAll(outcomes: readonly AttemptOutcome[]): void {
    const links = outcomes.map(({ attempt }) => this.#openCallOf(attempt)?.link)
    const lastOfLinks = new Map(links.map((link, at) => [link, at]))
    outcomes.forEach((outcome, at) => this.answer(outcome, lastOfLinks.get(links[at]) !== at))
  }

  answer(outcome: AttemptOutcome, isFollowed = false): void {
    const { attempt, end: ending, json } = outcome
    const callId = attempt.spec.ownerId
    const call = this.#openCallOf(attempt)
    if (call === undefined) return
    if (call.fetches && call.waiting === undefined && json.length > UNASKED_CHARS) {
      call.waiting = outcome
      return this.#announce(callId, call)
    }
    this.#forget(callId)
    if (ending === 'returned')
      return call.link.send(this.#healthRefusal(callId) ?? { type: 'answer', callId, end: 'leaving' })
    const end = ending === 'succeeded' ? ending : 'failed'
    if (call.isResumable) this.#answers.keep(callId, { end, json, linkId: call.link.id })
    call.link.send({ type: 'answer', callId, end }, [json], isFollowed)
  }

  /** The caller may have cancelled the call, and may have sent it again. */
  #openCallOf(attempt: Attempt): OpenCall | undefined {
    const call = this.#calls.get(attempt.spec.ownerId)
    return call?.attempt === attempt ? call : undefined
  }

  /** After `full`, callers try another node for this call only. After `leaving`, they would never come back. */
  #healthRefusal(callId: string): CallAnswer | undefined {
    const healthProblem = this.#options.healthProblem?.()
    return healthProblem === undefined ? undefined : { type: 'answer', callId, end: 'full', healthProblem }
  }

  #announce(callId: string, { link, waiting }: OpenCall): void {
    if (waiting !== undefined)
      link.send({ type: 'answer', callId, end: 'waiting', chars: waiting.json.length })
  }

  #onMessage(message: CallerMessage, lines: readonly string[], link: CallerLink): void {
    if (message.type === 'cancel')
      return this.#cancel(
        [message.callId, ...(message.others ?? [])].filter(id => !this.#isForeign(id, link)),
      )
    if (message.type === 'fetch') {
      const { waiting } = this.#calls.get(message.callId) ?? {}
      return waiting && this.answer(waiting)
    }
    const [input] = lines
    if (input === undefined) throw new LinkError('a call without its input')
    const { callId, earlierLinks = [], adopts } = message
    const running = this.#calls.get(callId)
    // A caller that has lost its link repeats the call. It then gets the answer of the first attempt.
    if (running !== undefined) {
      if (adopts || !this.#isForeign(callId, link)) running.link = link
      running.isAdopted ??= adopts
      return this.#announce(callId, running)
    }
    const kept = this.#answers.get(callId)
    if (kept !== undefined && (kept.end !== 'lost' || earlierLinks.length > 0 || adopts)) {
      kept.linkId = link.id
      return link.send({ type: 'answer', callId, end: kept.end }, [kept.json])
    }
    if (adopts || !earlierLinks.every(id => this.#links.has(id)))
      return link.send({ type: 'answer', callId, end: 'lost' })
    this.#answers.forget(callId)
    this.#start(message, input, link)
  }

  #start(message: CallerMessage & { readonly type: 'call' }, input: string, link: CallerLink): void {
    const { slots, leaderToken } = this.#options
    const [{ callId }, { send }] = [message, link]
    const refusal = this.#healthRefusal(callId)
    if (refusal !== undefined) return send(refusal)
    if (this.#calls.size >= Math.max(slots, MAX_CALLS) || this.#inputBytes > MAX_INPUT_BYTES)
      return send({ type: 'answer', callId, end: 'full' })
    const { pool, task } = message
    const runner = pool === undefined ? this.#options.runner : this.#options.runnerOfPool?.(pool, task)
    if (runner === undefined) return send({ type: 'answer', callId, end: 'leaving' })
    this.#inputBytes += input.length
    const tokens = { fencingToken: leaderToken(), leaderToken: leaderToken() }
    const spec: AttemptSpec = {
      lane: 'call',
      ownerId: callId,
      task,
      timeoutMs: Infinity,
      callTimeoutMs: message.timeoutMs,
      priority: 0,
      ...tokens,
    }
    const attempt = { id: runner.reserveIds(1), spec, index: 0, number: message.attempt, input }
    const isResumable = message.earlierLinks !== undefined
    this.#calls.set(callId, {
      runner,
      attempt,
      inputBytes: input.length,
      isResumable,
      fetches: message.fetches === true,
      link,
    })
    runner.step({ type: 'add', attempts: [attempt] })
  }

  #isForeign(callId: string, link: CallerLink): boolean {
    const call = this.#calls.get(callId)
    return call?.isAdopted === true && call.link !== link
  }

  #callsOf(link: CallerLink): string[] {
    return [...this.#calls].flatMap(([callId, call]) => (call.link === link ? callId : []))
  }

  #plan(): void {
    if (!this.#isTicking) this.#options.clock.setTimer(TICK_MS, () => this.#tick(), { unref: true })
    this.#isTicking = true
  }

  #tick(): void {
    this.#isTicking = false
    if (this.#options.awaitsLeader?.() === true) return this.#plan()
    for (const link of this.#links.values()) {
      if (link.unlinkedMs === undefined) continue
      link.unlinkedMs += TICK_MS
      if (link.unlinkedMs === UNLINKED_MS.run) {
        const callIds = this.#callsOf(link)
        this.#cancel(callIds)
        for (const callId of callIds) this.#answers.keep(callId, { end: 'lost', json: '', linkId: link.id })
      }
      if (link.unlinkedMs < UNLINKED_MS.answer) this.#plan()
      else if (this.#links.delete(link.id)) this.#answers.forgetLink(link.id)
    }
  }

  #cancel(callIds: readonly string[]): void {
    for (const callId of callIds) this.#answers.forget(callId)
    const calls = callIds.flatMap(callId => this.#forget(callId) ?? [])
    for (const runner of new Set(calls.map(call => call.runner)))
      runner.step({
        type: 'cancel',
        ids: calls.filter(call => call.runner === runner).map(({ attempt }) => attempt.id),
      })
  }

  #forget(callId: string): OpenCall | undefined {
    const call = this.#calls.get(callId)
    this.#calls.delete(callId)
    this.#inputBytes -= call?.inputBytes ?? 0
    return call
  }
}
