import { nextStep } from './founding.ts'
import type { PeerAnswer } from './peer-talk.ts'

/** How far the start of one of three hubs has come. @internal */
export type StartVerdict =
  | { readonly type: 'serving' }
  /** The hub is installed correctly, and the next step is on another machine. `state` completes "The hub …". */
  | { readonly type: 'waiting'; readonly state: string }
  /** `obstacle`: a fault that only an operator can end, if it lasts. */
  | {
      readonly type: 'starting'
      readonly obstacle?: string | undefined
      readonly progress?: string | undefined
    }

/** `hasSeenBoth`: both peers have answered before. A silent peer then counts as a fault, or as a migration's restart. */
export function judgeStart(
  own: PeerAnswer,
  others: readonly PeerAnswer[],
  hasSeenBoth: boolean,
): StartVerdict {
  const self = own.seen
  if (self.problem !== undefined) return { type: 'starting' }
  if (own.report?.state === 'serving') return { type: 'serving' }
  // That wait ends by itself, so it must not fail an installation.
  if (own.report?.isGated === true) return { type: 'starting' }
  const seen = others.map(each => each.seen)
  const absent = seen.filter(({ problem }) => problem !== undefined).map(({ name }) => name)
  const hasPartner =
    self.data === 'shared' && seen.some(each => each.problem === undefined && each.data === 'shared')
  if (absent.length > 0 && !hasPartner && !hasSeenBoth) {
    const names = absent.join(' and ')
    const state =
      self.data === 'single' ? `keeps serving alone while it waits for ${names}` : `waits for ${names}`
    return { type: 'waiting', state }
  }
  const step = nextStep(self, seen)
  if (absent.length === 0 && step.type === 'wait' && step.isBrief !== true)
    return { type: 'waiting', state: `waits, because ${step.reason}` }

  const problems = [own, ...others].flatMap(({ seen: { name }, report, obstacle }) => [
    ...(obstacle === undefined ? [] : [{ text: `${name} reports that ${obstacle}`, isFault: true }]),
    ...(report?.problems ?? [])
      .filter(({ about }) => !(hasPartner && absent.includes(about ?? '')))
      .map(({ check, cause, remedy }) => ({
        text: `${name} reports that ${cause}: ${remedy}`,
        isFault: check === 'peer' || check === 'identity',
      })),
  ])
  return {
    type: 'starting',
    obstacle: problems.find(({ isFault }) => isFault)?.text,
    progress: problems[0]?.text,
  }
}
