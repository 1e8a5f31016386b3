import { deferred, nodeDisk, type Deferred } from '@conclave/core'
import { RetryLaterError } from '../../base/tasks/retry-later.ts'
import { isQueuedOwner } from './queued-owner.ts'
import { chunksOf, ValueFiles } from './value-files.ts'
import { decodeReference, encodeReference, type ValueKey, type ValueReference } from './value-reference.ts'

/** What a task thread asks its node. */
export type ValueQuestion =
  /** The thread has written a value to the folder. The answer is the reference to all copies. */
  | { readonly type: 'share'; readonly jobId: string; readonly key: ValueKey }
  /** The thread needs a value in the folder. */
  | { readonly type: 'obtain'; readonly jobId: string; readonly reference: ValueReference }
  /**
   * A thread without a folder sends the text of a value. Such a thread also gets the text as the answer to
   * `obtain`.
   */
  | { readonly type: 'put'; readonly jobId: string; readonly text: string }

/** The large values of a node without a folder. */
export interface RemoteValues {
  readonly folder: undefined
  put(owner: string, text: string): Promise<ValueReference>
  get(owner: string, reference: ValueReference): Promise<string>
}

/** `failure` is the message of the error. */
export interface ValueAnswer {
  readonly reference?: ValueReference
  readonly text?: string
  readonly failure?: string
  /** The task must run again after this time, without losing an attempt. */
  readonly delayMs?: number
}

/**
 * The large values of the tasks in a thread. The thread reads and writes the files, so that they never block the node. The node
 * only moves them between hosts.
 */
export class ThreadValues {
  readonly #files: ValueFiles | undefined
  readonly #ask: (number: number, question: ValueQuestion) => void
  /** The open questions by number. */
  readonly #asked = new Map<number, Deferred<ValueAnswer>>()
  #lastNumber = 0

  constructor(folder: string | undefined, ask: (number: number, question: ValueQuestion) => void) {
    this.#files = folder === undefined ? undefined : new ValueFiles(nodeDisk, folder)
    this.#ask = ask
  }

  onAnswer(number: number, answer: ValueAnswer): void {
    this.#asked.get(number)?.resolve(answer)
    this.#asked.delete(number)
  }

  /** Writes a large result, and returns the reference to report instead. */
  async store(jobId: string, text: string): Promise<string> {
    const key = await this.#files?.write(jobId, chunksOf(text))
    const { reference } = await this.#question(
      key === undefined ? { type: 'put', jobId, text } : { type: 'share', jobId, key },
    )
    return encodeReference({ ...reference!, owner: isQueuedOwner(jobId) ? jobId : undefined })
  }

  /** Resolves a reference to the text of its value. */
  async load(ownerId: string, text: string): Promise<string> {
    const reference = decodeReference(text)
    const jobId = reference.owner ?? ownerId
    const answer = await this.#question({ type: 'obtain', jobId, reference })
    if (this.#files === undefined) return answer.text!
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
