import type { Found } from '../../../storage/store/term-objects.ts'
import type { Loss, Problem } from '../../../base/znodes/damage.ts'
import { decodeContents, objectsOf, type Contents } from '../../archive/contents.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import { LOST } from '../../model/lost.ts'
import { decodeFound } from '../outcomes/volume-reader.ts'
import { describeLoan, describeShelf } from '../cold/shelf-mover.ts'

export interface NamedObjects {
  readonly names: ReadonlySet<string>
  /** The objects that have outcomes. */
  readonly bundles: ReadonlySet<string>
  /** `false` if a volume's contents are unreadable. Some names are then missing, so do not sweep. */
  readonly isComplete: boolean
}

/** Lists the objects that the ledger needs at the time of the call. It reads each volume's contents. */
export async function namedObjects(
  ledger: Ledger,
  read: (name: string) => Promise<Found>,
): Promise<NamedObjects> {
  const names = new Set(Array.from(ledger.shelves.values(), ({ summary }) => summary.object))
  for (const { object } of ledger.tasks.loans.values()) names.add(object)
  const bundles = new Set<string>()
  let isComplete = true
  for (const volume of ledger.archive.volumes) {
    let contents: Contents | undefined
    for (const name of volume.contents) contents ??= decodeFound(await read(name), name, decodeContents).value
    isComplete &&= contents !== undefined
    for (const name of objectsOf(volume, contents)) names.add(name)
    for (const { object } of contents?.bundles ?? []) bundles.add(object)
  }
  return { names, bundles, isComplete }
}

/** Says what is lost with each named object that has a problem. The paths are the names of the objects. */
export function lossesOfObjects(
  ledger: Ledger,
  named: Pick<NamedObjects, 'names' | 'isComplete'>,
  problems: ReadonlyMap<string, Problem>,
): Loss[] {
  const shelves = new Map(Array.from(ledger.shelves.values(), shelf => [shelf.summary.object, shelf]))
  const hasCopy = (name: string): boolean =>
    named.isComplete && ledger.archive.volumes.some(({ contents }) => contents.includes(name))
  return [...named.names].flatMap(name => {
    const [problem, shelf] = [problems.get(name), shelves.get(name)]
    if (problem === undefined) return []
    const loan = ledger.tasks.loans.named(name)
    const ofTasks = shelf ? describeShelf(shelf) : loan && describeLoan(ledger.tasks, loan)
    const cost = ofTasks ?? (hasCopy(name) ? LOST.nothing : LOST.outcomes)
    return { path: name, ...problem, ...cost }
  })
}
