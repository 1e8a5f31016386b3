import type { ZooKeeper } from '@conclave/client'
import { deferred, type Timer } from '@conclave/core'
import { wasNamed, type Leadership } from '@conclave/recipes'
import type { ReachSurvey } from '../reach/reach-survey.ts'
import { HandoverMachine, type HandoverEffect, type HandoverEvent } from './handover-machine.ts'
import type { OwnReadiness } from './own-readiness.ts'
import { ReadyCandidates, type ReadyCandidate, type ServicePaths } from './ready-candidates.ts'
import type { Term } from './term.ts'

/** A candidate that lives takes its place within a few round trips. The service has no leader during this wait. */
const HAND_OVER_TIMEOUT_MS = 3_000

export interface HandoverContext {
  readonly zk: ZooKeeper
  readonly paths: ServicePaths
  readonly readiness: OwnReadiness
  readonly survey: ReachSurvey | undefined
  readonly drainTimeoutMs: number
  /** Aborts when the campaign stops. */
  readonly stopping: AbortSignal
}

/**
 * Executes the effects of a `HandoverMachine` for one leadership. `serve` runs the term. Resolves when the leadership may be
 * released and the term has finished, so that the work never runs twice at once in this process.
 */
export async function serveUntilHandover(
  { zk, paths, readiness, survey, drainTimeoutMs, stopping }: HandoverContext,
  term: Term,
  serve: () => Promise<void>,
): Promise<void> {
  const { leadership } = term
  if (!leadership.isHeld()) return
  const { clock } = zk.platform
  const machine = new HandoverMachine(wasNamed(leadership.path))
  const candidates = new ReadyCandidates(zk, leadership.path)
  const successor = deferred<string | undefined>()
  const watching = new AbortController()
  let serving: Promise<void> | undefined
  let isDraining = false
  let timer: Timer | undefined

  const decide = (to?: string): void => {
    watching.abort()
    successor.resolve(to)
  }
  const onTermFinished = (): void => {
    if (!isDraining) decide()
  }
  const run = (effect: HandoverEffect): void => {
    switch (effect.type) {
      case 'serve':
        serving = serve()
        serving.then(onTermFinished, () => decide())
        return
      case 'drain':
        isDraining = true
        void term.drain(drainTimeoutMs).then(() => step('drained'))
        return
      case 'countMove':
        return survey?.countMove()
      case 'handOver':
        return decide(effect.to)
      case 'resign':
        return decide()
      case 'wakeAt':
        timer = clock.setTimer(effect.atMs - clock.nowMs(), onChange)
    }
  }
  const step = (type: HandoverEvent['type']): void => {
    if (watching.signal.aborted) return
    timer?.cancel()
    const event = {
      type,
      nowMs: clock.nowMs(),
      readiness: readiness.current,
      ...rankCandidates(candidates.current, survey),
    }
    for (const effect of machine.step(event)) run(effect)
  }
  const onChange = (): void => step('changed')
  const onStop = (): void => {
    if (serving === undefined) decide()
  }

  const offReadiness = readiness.onChange(onChange)
  const offSurvey = survey?.onChange(onChange)
  const onLeaseEnded = (): void => decide()
  stopping.addEventListener('abort', onStop)
  leadership.signal.addEventListener('abort', onLeaseEnded)
  candidates.follow(paths, watching.signal, onChange)
  onChange()
  const to = await successor.promise
  timer?.cancel()
  offReadiness()
  offSurvey?.()
  stopping.removeEventListener('abort', onStop)
  if (to !== undefined) await handOver(leadership, to)
  // Overdue work must not hold the lead back.
  if (isDraining) leadership.release().catch(() => {})
  await serving
}

/** A blocked candidate is no better than a reachable leader, however unready that leader is. */
function rankCandidates(
  ready: readonly ReadyCandidate[] | undefined,
  survey: ReachSurvey | undefined,
): Pick<HandoverEvent, 'readyCandidates' | 'blocked'> {
  const pathsWhere = (fits: (candidate: ReadyCandidate) => boolean): string[] | undefined =>
    ready?.filter(fits).map(({ path }) => path)
  if (survey?.map.isBlocked(survey.own) !== true)
    return { readyCandidates: pathsWhere(({ address }) => survey?.map.isBlocked(address) !== true) }
  const successors = pathsWhere(({ address }) => survey.map.isBetter(address, survey.own)) ?? []
  return { readyCandidates: pathsWhere(() => true), blocked: { successors, recentMoves: survey.recentMoves } }
}

/** If the candidate has gone, the next in line wins, and passes the lead on unless it is ready. */
export function handOver(leadership: Leadership, to: string): Promise<boolean> {
  return leadership.handOver(to, { timeoutMs: HAND_OVER_TIMEOUT_MS }).catch(() => false)
}
