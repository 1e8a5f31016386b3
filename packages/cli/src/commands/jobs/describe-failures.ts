import type { Job, JobProgress } from '@conclave/cluster'
import { messageOf } from '@conclave/core'
import { count } from '@conclave/host/base/wording'
import { detailsOf, headlineOf } from '../../terminal/describe-error.ts'

/** Returns the lines for each kind of failure, the most frequent kind first. */
export async function describeFailures(
  job: Job<unknown>,
  progress: Pick<JobProgress, 'recorded' | 'failed'>,
  signal: AbortSignal,
): Promise<string[]> {
  const { failuresOf } = await import('@conclave/gateway')
  try {
    const { kinds } = await failuresOf(job, progress, signal)
    const lines = kinds.flatMap(kind => {
      const others = kind.count === 1 ? '' : ` and ${count(kind.count - 1, 'other')}`
      return [`task ${kind.index}${others} failed: ${headlineOf(kind)}`, ...detailsOf(kind)]
    })
    const rest = kinds.reduce((left, kind) => left - kind.count, progress.failed)
    return [
      '',
      ...lines,
      ...(rest > 0 ? [`'conclave jobs results' shows ${count(rest, 'more failure')}.`] : []),
    ]
  } catch (error) {
    signal.throwIfAborted()
    return ['', `The failures cannot be read: ${messageOf(error)}`]
  }
}
