import type { ZooKeeper } from '@conclave/client'
import { nodeClock } from '@conclave/core'
import { duration } from '@conclave/host/base/wording'
import { sayAt } from '../terminal/output.ts'

/** After this time, in milliseconds, the user learns the reason for the wait. */
const PATIENCE_MS = 1_000

interface ExplainOptions {
  /** Default: `PATIENCE_MS`. */
  readonly patienceMs?: number
  /** Looks again every `patienceMs` while there is a reason, and prints each change. */
  readonly isRepeated?: boolean
}

/** Settles like the promise. If that takes long and `findReason` finds a reason, prints the reason. */
export async function explainWait<T>(
  wait: Promise<T>,
  findReason: () => Promise<string | undefined>,
  { patienceMs = PATIENCE_MS, isRepeated = false }: ExplainOptions = {},
): Promise<T> {
  let isOver = false
  let told: string | undefined
  const explain = async (): Promise<void> => {
    // If the reason cannot be read, the wait itself reports the problem.
    const reason = await findReason().catch(() => undefined)
    if (isOver || reason === undefined) return
    if (reason !== told) sayAt('warn', `Waiting: ${reason}.`)
    told = reason
    if (isRepeated) timer = nodeClock.setTimer(patienceMs, () => void explain())
  }
  let timer = nodeClock.setTimer(patienceMs, () => void explain())
  try {
    return await wait
  } finally {
    isOver = true
    timer.cancel()
  }
}

/** Appends to the reason how long a dead process can keep its place in the queue. */
export function untilExpiry(reason: string, { session }: ZooKeeper): string {
  const timeout = duration(session.negotiatedTimeoutMs)
  return `${reason}. A dead process keeps its place until its session expires, usually within ${timeout}`
}
