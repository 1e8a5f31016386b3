import type { WaitOptions } from '@conclave/recipes'
import { isUnfinished, type Question, type Unfinished } from '../model/questions.ts'
import type { QueueConnection } from './queue-connection.ts'

/** Repeats an aggregate until the leader has finished it. `timeoutMs` limits each request. */
export async function askAggregate<Answer>(
  connection: QueueConnection,
  question: Question,
  wait: WaitOptions,
): Promise<Answer> {
  for (;;) {
    const answer = await connection.askCurrent<Answer | Unfinished>(question, wait)
    if (!isUnfinished(answer)) return answer
  }
}
