import { oncePerList } from '@conclave/client'
import { sequenceOf } from '@conclave/protocol'

/** A child with a sequence number. */
interface Contender {
  readonly name: string
  readonly sequence: number
}

const MAX_SEQUENCE = 2 ** 31 - 1

/**
 * Whether the parent's counter has reached its end, so that this name says nothing about the order. From 3.6 on, Apache
 * ZooKeeper gives every further child the highest number. Children that it creates at the same time get negative numbers, and
 * those repeat, too.
 */
export function hasSpentNumber(name: string): boolean {
  const sequence = sequenceOf(name) ?? 0
  return sequence === MAX_SEQUENCE || sequence < 0
}

/**
 * The numbers after an overflow follow all positive numbers, however old those are. On a server whose counter wraps around, the
 * numbers just below 0 precede 0.
 */
function rankOf(sequence: number): number {
  return sequence < -(2 ** 30) ? sequence + 2 ** 32 : sequence
}

/**
 * The contenders among the children, in the order of their creation. Every sequential child counts, whatever its name: programs
 * with other libraries may contend, too.
 */
export function inOrder(children: readonly string[]): readonly string[] {
  return lineOf(children).contenders
}

/** The index of a child in `inOrder`, or `undefined` if the list lacks that contender. */
export function placeOf(children: readonly string[], name: string): number | undefined {
  return lineOf(children).places.get(name)
}

const lineOf = oncePerList(children => {
  const contenders = children
    .map(name => ({ name, sequence: sequenceOf(name) }))
    .filter((contender): contender is Contender => contender.sequence !== undefined)
    .sort((a, b) => rankOf(a.sequence) - rankOf(b.sequence))
    .map(({ name }) => name)
  return { contenders, places: new Map(contenders.map((name, place) => [name, place])) }
})

/** What a contender does after it has read the list. */
export type Entry =
  | 'enter'
  /** Wait for the next change of the list. The queue must have `watchesList`. */
  | 'wait'
  /** Give up the place, and queue again at the end. */
  | 'rejoin'
  /** Wait until this znode is gone, and then read the list again. */
  | { readonly behind: string }
  /** Move to the place that the znode `kept` keeps for this contender. `name` is the name of the new znode. */
  | { readonly kept: string; readonly name: string }

/** Decides whether a contender may enter. `contenders` are in the order of their creation, and `place` is its own index. */
export type EntryRule = (contenders: readonly string[], place: number) => Entry

/** The rule of an exclusive right: the first contender enters, and every other contender waits for its predecessor. */
export const oneAtATime: EntryRule = (contenders, place) =>
  place === 0 ? 'enter' : { behind: contenders[place - 1]! }
