import { deferred, nodeDisk, type Deferred } from '@conclave/core'
import { RetryLaterError } from '../tasks/retry-later.ts'
import { isQueuedOwner } from './queued-owner.ts'
import { chunksOf, ValueFiles } from './value-files.ts'
import { decodeReference, encodeReference, type ValueKey, type ValueReference } from './value-reference.ts'

/** What a task thread asks its node. */
export type ValueQuestion =
  /** The thread has written a value to the folder. The answer is the reference to all copies. */
  | { readonly type: 'share'; readonly jobId: string; readonly key: ValueKey }
  /** The thread needs a value in the folder. */
  | { readonly type: 'obtain'; readonly jobId: string; readonly reference: ValueReference }

/** `failure` is the message of the error. */
export interface ValueAnswer {
  readonly reference?: ValueReference
  readonly failure?: string
  /** The task must run again after this time, without losing an attempt. */
  readonly delayMs?: number
}

/**
 * The large values of the tasks in a thread. The thread reads and writes the files, so that they never block the node. The node
 * only moves them between hosts.
 */
export class ThreadValues {
  readonly #files: ValueFiles
  readonly #ask: (number: number, question: ValueQuestion) => void
  /** The open questions by number. */
  readonly #asked = new Map<number, Deferred<ValueAnswer>>()
  #lastNumber = 0

  constructor(folder: string, ask: (number: number, question: ValueQuestion) => void) {
    this.#files = new ValueFiles(nodeDisk, folder)
    this.#ask = ask
  }

  onAnswer(number: number, answer: ValueAnswer): void {
    this.#asked.get(number)?.resolve(answer)
    this.#asked.delete(number)
  }

  /** Writes a large result, and returns the reference to report instead. */
  async store(jobId: string, text: string): Promise<string> {
    const key = await this.#files.write(jobId, chunksOf(text))
    const { reference } = await this.#question({ type: 'share', jobId, key })
    return encodeReference({ ...reference!, owner: isQueuedOwner(jobId) ? jobId : undefined })
  }

  /** Resolves a reference to the text of its value. */
  async load(ownerId: string, text: string): Promise<string> {
    const reference = decodeReference(text)
    const jobId = reference.owner ?? ownerId
    await this.#question({ type: 'obtain', jobId, reference })
    const chunks: Uint8Array[] = []
    for await (const chunk of this.#files.chunks(jobId, reference.hash)) chunks.push(chunk)
    return Buffer.concat(chunks).toString()
  }

  async #question(question: ValueQuestion): Promise<ValueAnswer> {
    const asked = deferred<ValueAnswer>()
    this.#asked.set(++this.#lastNumber, asked)
    this.#ask(this.#lastNumber, question)
    const answer = await asked.promise
    if (answer.failure === undefined) return answer
    const cause = new Error(answer.failure)
    throw answer.delayMs === undefined ? cause : new RetryLaterError({ delayMs: answer.delayMs, cause })
  }
}
