/**
 * This many answers suffice, because a client repeats its request as soon as it has a link again. Each answer
 * is only a flag or a count.
 */
export const MAX_FIRST_ANSWERS = 10_000

/** The answers to the last requests that have changed tasks. A client that has lost its link gets the same answer again. */
export class FirstAnswers {
  /** By the token of the request, the oldest first. */
  readonly #answers = new Map<string, Promise<string>>()

  get(token: string): Promise<string> | undefined {
    return this.#answers.get(token)
  }

  keep(token: string, answer: Promise<string>): void {
    this.#answers.set(token, answer)
    if (this.#answers.size > MAX_FIRST_ANSWERS) this.#answers.delete(this.#answers.keys().next().value!)
  }
}
