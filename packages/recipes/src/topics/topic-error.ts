import { ConclaveError } from '@conclave/core'

const KINDS = {
  invalid: { code: 'MESSAGE_INVALID' },
  tooLarge: { code: 'MESSAGE_TOO_LARGE' },
  overloaded: { code: 'TOPIC_OVERLOADED', retryable: true },
  tooMany: { code: 'TOO_MANY_TOPICS' },
  foreign: { code: 'NOT_A_TOPIC' },
} as const

export function topicError(topic: string, kind: keyof typeof KINDS, problem: string): ConclaveError {
  return new ConclaveError(`topic '${topic}': ${problem}`, KINDS[kind])
}
