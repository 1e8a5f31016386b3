import type { CallAnswer } from './call-messages.ts'

/** Beyond this size, a node keeps only the fact that a call has run. */
export const MAX_KEPT_BYTES = 64 * 1024 * 1024

export interface KeptAnswer {
  readonly end: Extract<CallAnswer['end'], 'succeeded' | 'failed' | 'lost'>
  readonly json: string
  /** The last link on which the caller has asked. */
  linkId: string
}

/** The answers that a node has sent, and that their callers may not have got. */
export class KeptAnswers {
  readonly #answers = new Map<string, KeptAnswer>()
  #bytes = 0

  get(callId: string): KeptAnswer | undefined {
    return this.#answers.get(callId)
  }

  keep(callId: string, answer: KeptAnswer): void {
    const fits = this.#bytes + answer.json.length <= MAX_KEPT_BYTES
    this.#answers.set(callId, fits ? answer : { end: 'lost', json: '', linkId: answer.linkId })
    if (fits) this.#bytes += answer.json.length
  }

  forget(callId: string): void {
    this.#bytes -= this.#answers.get(callId)?.json.length ?? 0
    this.#answers.delete(callId)
  }

  forgetLink(linkId: string): void {
    for (const [callId, answer] of this.#answers) if (answer.linkId === linkId) this.forget(callId)
  }
}
