import type { ClusterView, Trouble } from '@conclave/gateway'
import { count } from '../frame/format.ts'
import { nameInSentence } from './stop-questions.ts'

const SERVING_TROUBLES: readonly Trouble['kind'][] = [
  'serviceLeaderless',
  'shardsOwnerless',
  'serviceUnreachable',
  'tokensFell',
  'mostlyFailing',
]

/** Returns the headline while one of the user's programs or services does not serve. */
export function alarmOf({
  troubles = [],
  programs = [],
}: Pick<ClusterView, 'troubles' | 'programs'>): string | undefined {
  const failing = troubles.find(({ kind }) => kind === 'programFailing')
  if (failing !== undefined) return failing.title
  const own = programs.filter(({ isPlainNodes, isStopped }) => !isPlainNodes && !isStopped)
  const unready = own.filter(({ ready }) => ready === 0)
  // A program that has autoscaled to zero is no news beside programs that serve.
  const wanted = unready.filter(({ desired, target }) => desired > 0 || target?.min !== 0)
  const stopped = wanted.length === 0 && unready.length === own.length ? unready : wanted
  if (stopped.length === 0) return troubles.find(({ kind }) => SERVING_TROUBLES.includes(kind))?.title
  const names =
    stopped.length <= 2
      ? stopped.map(({ name }) => nameInSentence(name)).join(' or ')
      : count(stopped.length, 'program')
  const hasProcess = stopped.some(({ copies }) =>
    copies.some(({ state }) => state !== 'down' && state !== 'drained'),
  )
  return `No replica of ${names} ${hasProcess ? 'is ready' : 'runs'}`
}
