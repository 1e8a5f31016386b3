import { codeOf, type Timer } from '@conclave/core'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import type { Term } from '../../base/znodes/duty.ts'
import type { QueueMachine } from '../machine/queue-machine.ts'
import { digestOf, encodeUsage, type Usage } from '../model/inbox-usage.ts'

/** How long the usage may lag behind a commit. */
const LAG_MS = 100
/** A size is published in steps of its limit divided by this number. */
const PARTS = 16

/** Tells producers without a link how full the queues are. The last record also serves while no node runs. */
export class UsagePublisher {
  readonly #term: Term
  readonly #machine: QueueMachine
  readonly #signal: AbortSignal
  #timer: Timer | undefined
  #outline: string | undefined
  #writing: Promise<void> = Promise.resolve()
  /** See `Usage.serial`. */
  serial = 0

  /** `signal` aborts when the term ends. */
  constructor(term: Term, machine: QueueMachine, signal: AbortSignal) {
    this.#term = term
    this.#machine = machine
    this.#signal = signal
    signal.addEventListener('abort', () => this.#timer?.cancel())
  }

  publishSoon(): void {
    if (this.#signal.aborted) return
    this.#timer ??= this.#term.platform.clock.setTimer(LAG_MS, () => {
      this.#timer = undefined
      this.publish().catch(this.#term.onFailure)
    })
  }

  /** Resolves when the servers have the present usage, apart from small changes. */
  publish(): Promise<void> {
    return (this.#writing = this.#writing.then(() => this.#write()))
  }

  async #write(): Promise<void> {
    const { zk, layout, lease } = this.#term
    const usage = { serial: this.serial, ...this.#machine.usage() }
    const outline = outlineOf(usage)
    if (outline === this.#outline || this.#signal.aborted) return
    this.#outline = outline
    const queues = Object.entries(usage.queues).map(([name, sizes]) => [digestOf(name), sizes] as const)
    const data = encodeUsage({ ...usage, queues: Object.fromEntries(queues) })
    const record = { path: layout.queues.usage, data }
    try {
      await applyFenced(zk, lease.check, [{ op: 'setData', ...record }])
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
      await applyFenced(zk, lease.check, [{ op: 'create', ...record }])
    }
  }
}

function outlineOf({ serial, fill, kinds, hasUnusedQueues, queues }: Usage): string {
  const sizes = Object.entries(queues).map(
    ([queue, [bytes, maxBytes]]) => `${queue} ${Math.floor((PARTS * bytes) / maxBytes)} ${maxBytes}`,
  )
  return `${serial} ${Math.floor(PARTS * fill)} ${kinds} ${hasUnusedQueues} ${sizes.join()}`
}
