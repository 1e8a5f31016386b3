import type { Found } from '../../objects/term-objects.ts'
import { decodeContents, objectsOf, type Contents } from '../archive/contents.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { decodeFound } from './archive/volume-reader.ts'

export interface NamedObjects {
  readonly names: ReadonlySet<string>
  /** `false` if the contents of a volume cannot be read. Its other objects are then unknown, so nobody may sweep. */
  readonly isComplete: boolean
}

/** Lists the objects of the store that the ledger needs at the time of the call. It reads one object of each volume of outcomes. */
export async function namedObjects(
  ledger: Ledger,
  read: (name: string) => Promise<Found>,
): Promise<NamedObjects> {
  const names = new Set(Array.from(ledger.shelves.values(), ({ summary }) => summary.object))
  for (const { object } of ledger.tasks.loans.values()) names.add(object)
  let isComplete = true
  for (const volume of ledger.archive.volumes) {
    let contents: Contents | undefined
    for (const name of volume.contents) contents ??= decodeFound(await read(name), name, decodeContents).value
    isComplete &&= contents !== undefined
    for (const name of objectsOf(volume, contents)) names.add(name)
  }
  return { names, isComplete }
}
