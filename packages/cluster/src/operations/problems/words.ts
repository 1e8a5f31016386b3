import type { WorkerAbsence } from '../../base/members/unreachable-workers.ts'

/** `1 node`, `2,200 nodes`. */
export function count(number: number, noun: string): string {
  return `${number.toLocaleString('en')} ${noun}${number === 1 ? '' : 's'}`
}

/** Names up to two things, and counts more. */
export function nameOrCount(names: readonly string[], noun: string): string {
  return names.length <= 2 ? names.join(' and ') : count(names.length, noun)
}

/** Adds the capital and the full stop. @internal */
export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`
}

export function timeOf(atMs: number): string {
  return new Date(atMs).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'never'
}

export function describeMove({ movesAtMs }: WorkerAbsence): string {
  return movesAtMs === undefined
    ? 'its work, if any, moves as soon as another worker can run it'
    : `its work moves by ${timeOf(movesAtMs)}`
}

export function describeAbsence(absence: WorkerAbsence): string {
  return `${absence.workerId} has been absent since ${timeOf(absence.sinceMs)}, and ${describeMove(absence)}`
}
