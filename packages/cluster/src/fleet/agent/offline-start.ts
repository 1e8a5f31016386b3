import { isRevocation } from '@conclave/client'
import { codeOf, messageOf, sleep, type Platform } from '@conclave/core'
import { decideOffline, type SavedPlan } from './saved-plan.ts'

/** An agent runs its saved plan after this time without a live plan. A hub that boots beside it is usually there by then. */
export const OFFLINE_DELAY_MS = 10_000
/** The mean delay before the next attempt after a refusal. */
const RETRY_DELAY_MS = 3_000

export interface OfflineStart {
  /** The saved plan, or why there is none. */
  readonly saved: SavedPlan | string
  /** Makes one attempt to register and to read the live plan. It waits for as long as no server answers. */
  readonly join: () => Promise<void>
  readonly resume: (plan: SavedPlan) => void
  readonly warn: (message: string) => void
  readonly platform: Pick<Platform, 'clock' | 'random'>
  readonly signal: AbortSignal
}

/** Resolves when the agent has joined the cluster, and resumes the saved plan if that takes long. */
export async function joinOrResume({
  saved,
  join,
  resume,
  warn,
  platform,
  signal,
}: OfflineStart): Promise<void> {
  let hasResumed = false
  let lastRefusal: string | undefined
  const timer = platform.clock.setTimer(OFFLINE_DELAY_MS, () => {
    const waits = 'the agent cannot start offline, and waits for the servers, because'
    if (signal.aborted) return
    if (typeof saved === 'string') return warn(`${waits} ${saved}`)
    const decision = decideOffline(saved)
    if (decision.action === 'wait') return warn(`${waits} ${decision.reason}`)
    warn(
      decision.action === 'run'
        ? 'the agent starts offline with its last known plan, and keeps connecting'
        : `the agent starts offline without replicas, because ${decision.reason}`,
    )
    hasResumed = true
    resume(decision.action === 'run' ? saved : { ...saved, share: 0 })
  })
  const isFinal = (error: unknown): boolean => {
    if (signal.aborted || isRevocation(error)) return true
    const code = codeOf(error)
    // Only a saved plan proves that these credentials have ever worked.
    if (typeof saved === 'string') return code !== 'CONNECTION_LOSS' && code !== 'SESSION_EXPIRED'
    return code === 'USAGE' && !hasResumed
  }
  try {
    for (;;) {
      try {
        return await join()
      } catch (error) {
        if (isFinal(error)) throw error
        if (messageOf(error) !== lastRefusal)
          warn(`the agent cannot register, and keeps trying: ${messageOf(error)}`)
        lastRefusal = messageOf(error)
      }
      await sleep(platform.clock, RETRY_DELAY_MS * (0.5 + platform.random.float()), signal)
    }
  } finally {
    timer.cancel()
  }
}
