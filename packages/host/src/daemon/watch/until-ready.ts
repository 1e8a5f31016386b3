import { supervisorOf, type Agent, type AgentNode } from '@conclave/cluster'
import { nodeClock, type Timer } from '@conclave/core'
import type { DaemonContext } from '../events.ts'
import { duration } from '../../base/wording.ts'

/** A start has failed when the replicas of one place have failed this often. */
const MAX_FAILED_STARTS = 3
const DEFAULT_START_TIMEOUT_MS = 30_000

/** The healer's own backoff is never longer. After a longer `restart_delay`, the start does not wait for further failures. */
const MAX_RETRY_DELAY_MS = 30_000

/** As in a restart, because many programs connect or listen first, and only then fail. */
const TRIAL_MS = 2_000

export interface NotReady {
  readonly reason: string
  /** The agent may still succeed, because the program is only slow, or waits for something else. */
  readonly isSlow: boolean
  /** The replicas are ready, but run the last good release instead of the release on disk. */
  readonly isFallback?: boolean
}

/**
 * Resolves when all replicas have been ready for a trial period, or with the reason why they are not. It waits for up to three start timeouts.
 * `started` resolves when the agent knows how many replicas it should run.
 */
export function untilReady(
  agent: Agent,
  started: Promise<unknown>,
  { emit }: DaemonContext,
  startTimeoutMs: number = DEFAULT_START_TIMEOUT_MS,
  restartDelayMs: number = 0,
): Promise<NotReady | undefined> {
  const patienceMs = Math.min(MAX_FAILED_STARTS * startTimeoutMs + 10_000, 2 ** 31 - 1)
  const failures = new Map<number, number>()
  /** The places whose replica has exited with code 0 under a `restart_delay`. */
  const finished = new Set(
    agent
      .nodes()
      .filter(node => restartDelayMs > 0 && isWaiting(node))
      .map(({ place }) => place),
  )
  let lastProblem: string | undefined
  let hasStarted = false
  let trial: Timer | undefined
  return new Promise(resolve => {
    const finish = (outcome?: NotReady): void => {
      timer.cancel()
      trial?.cancel()
      for (const off of offs) off()
      resolve(outcome)
    }
    const pass = (): void => {
      const { fallback } = supervisorOf(agent).snapshot()
      if (fallback?.isExpected === false)
        return finish({ reason: fallback.description, isSlow: false, isFallback: true })
      if (fallback !== undefined) emit({ type: 'fallbackKept', description: fallback.description })
      finish()
    }
    const check = (): void => {
      const ready = agent
        .nodes()
        .filter(
          ({ place, state, problem }) => (state === 'up' || finished.has(place)) && problem === undefined,
        )
      if (hasStarted && ready.length >= agent.size) return void (trial ??= nodeClock.setTimer(TRIAL_MS, pass))
      trial?.cancel()
      trial = undefined
    }
    const giveUp = (): void => {
      const problem = agent.nodes().find(node => node.problem !== undefined)?.problem ?? lastProblem
      const cause = hasStarted ? problem : 'the servers have not answered'
      finish({
        reason: `its replicas are not ready after ${duration(patienceMs)}${cause === undefined ? '' : `: ${cause}`}`,
        isSlow: true,
      })
    }
    const timer = nodeClock.setTimer(patienceMs, giveUp, { unref: true })
    const offs = [
      agent.on('node', check),
      agent.on('exited', ({ place, problem }) => {
        if (problem === undefined && restartDelayMs > 0) finished.add(place)
        else finished.delete(place)
        if (problem === undefined) return check()
        // The last good release gets its own tries.
        const hasFallenBack = supervisorOf(agent).snapshot().fallback !== undefined
        const limit = (hasFallenBack ? 2 : 1) * MAX_FAILED_STARTS
        if (restartDelayMs > MAX_RETRY_DELAY_MS && !hasFallenBack)
          return finish({ reason: `${problem}, and restart_delay defers its next start`, isSlow: true })
        lastProblem = problem
        failures.set(place, (failures.get(place) ?? 0) + 1)
        if (failures.get(place) === limit)
          finish({
            reason: `a replica has failed ${limit} times; the last time, ${problem}`,
            isSlow: false,
          })
      }),
    ]
    started.then(
      () => {
        hasStarted = true
        check()
      },
      () => finish({ reason: 'its agent has not started', isSlow: false }),
    )
  })
}

function isWaiting({ state, problem }: AgentNode): boolean {
  return state === 'down' && problem === undefined
}
