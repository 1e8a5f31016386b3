import { compareSequences, sequenceOf } from '@conclave/protocol'

/** A child with a sequence number. */
interface Contender {
  readonly name: string
  readonly sequence: number
}

/**
 * The contenders among the children, in the order of their creation, even after the 32-bit counter wraps around. Every
 * sequential child counts, whatever its name: programs with other libraries may contend, too.
 */
export function inOrder(children: readonly string[]): readonly string[] {
  return children
    .map(name => ({ name, sequence: sequenceOf(name) }))
    .filter((contender): contender is Contender => contender.sequence !== undefined)
    .sort((a, b) => compareSequences(a.sequence, b.sequence))
    .map(({ name }) => name)
}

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
