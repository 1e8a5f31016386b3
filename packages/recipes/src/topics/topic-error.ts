import { ConclaveError } from '@conclave/core'

/** A topic has refused a call, and nothing was published. */
export class TopicError extends ConclaveError {
  override readonly name = 'TopicError'
  /** The name of the topic. */
  readonly topic: string

  constructor(
    topic: string,
    code:
      'MESSAGE_INVALID' | 'MESSAGE_TOO_LARGE' | 'OVERLOADED' | 'TOO_MANY_TOPICS' | 'NOT_A_TOPIC' | 'NO_AUTH',
    problem: string,
  ) {
    super(`topic '${topic}': ${problem}`, { code, retryable: code === 'OVERLOADED' })
    this.topic = topic
  }
}
