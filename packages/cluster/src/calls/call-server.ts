import { LinkError } from '../link/link.ts'
import type { ServiceHandler } from '../link/worker-link.ts'
import type { Attempt, AttemptOutcome, AttemptSpec } from '../run/run-events.ts'
import type { TaskRunner } from '../run/task-runner.ts'
import type { CallAnswer, CallerMessage } from './call-messages.ts'

/** The limit of calls in flight, unless the node has more slots. Further calls are refused, so that their callers try other nodes. */
const MAX_CALLS = 1_000
const MAX_INPUT_BYTES = 64 * 1024 * 1024
/** Many calls are I/O-bound, so even a worker with one slot runs several calls at a time. */
export const MIN_CALL_SLOTS = 4

export type CallRunner = Pick<TaskRunner, 'reserveIds' | 'step'>

type Send = (answer: CallAnswer, lines?: readonly string[]) => void

export interface CallServerOptions {
  readonly runner: CallRunner
  /** Returns `undefined` unless the pool has a handler for the task. */
  readonly runnerOfPool?: (pool: string, task: string) => CallRunner | undefined
  /** How many calls run at a time. */
  readonly slots: number
  /** The term of the latest known leader. */
  readonly leaderToken: () => bigint
  /** Returns a reason while the node's health checks fail. */
  readonly healthProblem?: () => string | undefined
}

interface OpenCall {
  readonly runner: CallRunner
  readonly attempt: Attempt
  readonly inputBytes: number
  send: Send
}

/** Runs the calls of other processes, and answers them directly. */
export class CallServer {
  readonly #options: CallServerOptions
  readonly #calls = new Map<string, OpenCall>()
  #inputBytes = 0

  constructor(options: CallServerOptions) {
    this.#options = options
  }

  /** Serves one caller. */
  accept(send: Send): ServiceHandler {
    return {
      onMessage: (message, lines) => this.#onMessage(message as CallerMessage, lines, send),
      onClose: () =>
        this.#cancel([...this.#calls].filter(([, call]) => call.send === send).map(([callId]) => callId)),
    }
  }

  answer({ attempt, end, json }: AttemptOutcome): void {
    const callId = attempt.spec.ownerId
    const call = this.#calls.get(callId)
    // The caller has cancelled the call, and may have sent it again.
    if (call?.attempt !== attempt) return
    this.#forget(callId)
    if (end === 'returned') call.send({ type: 'answer', callId, end: 'leaving' })
    else call.send({ type: 'answer', callId, end: end === 'succeeded' ? end : 'failed' }, [json])
  }

  #onMessage(message: CallerMessage, lines: readonly string[], send: Send): void {
    const { slots, leaderToken } = this.#options
    const { callId } = message
    if (message.type === 'cancel') return this.#cancel([callId])
    const [input] = lines
    if (input === undefined) throw new LinkError('a call without its input')
    const known = this.#calls.get(callId)
    if (known !== undefined) {
      // A caller that has lost its link repeats the call. It then gets the answer of the first attempt.
      known.send = send
      return
    }
    const healthProblem = this.#options.healthProblem?.()
    // After `full`, callers try another node for this call only. After `leaving`, they would never come back.
    if (healthProblem !== undefined) return send({ type: 'answer', callId, end: 'full', healthProblem })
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
      priority: 0,
      ...tokens,
    }
    const attempt = { id: runner.reserveIds(1), spec, index: 0, number: message.attempt, input }
    this.#calls.set(callId, { runner, attempt, inputBytes: input.length, send })
    runner.step({ type: 'add', attempts: [attempt] })
  }

  #cancel(callIds: readonly string[]): void {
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
