import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { StepRequest } from '../../base/tasks/step-request.ts'

/** The inputs and values of one message. A thousand children with large inputs would not fit into a frame. */
const MAX_REQUEST_CHARS = 1024 * 1024

/** The requests of an attempt that the leader has not confirmed. Each name has at most one. */
export class RequestOutbox {
  readonly #unconfirmed = new Map<string, StepRequest>()
  #unsent: StepRequest[] = []

  get unconfirmed(): StepRequest[] {
    return [...this.#unconfirmed.values()]
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  get fitsOneMessage(): boolean {
    return this.unconfirmed.reduce((sum, request) => sum + charsOf(request), 0) <= MAX_REQUEST_CHARS
  }

  add(request: StepRequest): void {
    this.#unconfirmed.set(request.name, request)
    this.#unsent.push(request)
  }

  /** An open entry says nothing about a later run of its step. */
  confirm({ name, end, attempts = 0 }: JournalEntry): void {
    const request = this.#unconfirmed.get(name)
    if (end !== undefined || request?.kind !== 'step' || (request.attempts ?? Infinity) <= attempts)
      this.#unconfirmed.delete(name)
  }

  resend(): void {
    this.#unsent = this.unconfirmed
  }

  /** Returns the requests of each message. There is always one. */
  takeUnsent(): StepRequest[][] {
    const messages: StepRequest[][] = [[]]
    let chars = 0
    for (const request of this.#unsent.splice(0)) {
      if (chars > MAX_REQUEST_CHARS) {
        messages.push([])
        chars = 0
      }
      messages.at(-1)!.push(request)
      chars += charsOf(request)
    }
    return messages
  }
}

function charsOf(request: StepRequest): number {
  if (request.kind === 'child') return request.input.length
  if (request.kind === 'event') return request.losers?.join().length ?? 0
  return request.kind === 'step' ? request.value.length : 0
}
