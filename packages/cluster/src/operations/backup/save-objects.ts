import { codeOf } from '@conclave/core'
import type { CommandObjects } from '../../storage/store/command-objects.ts'
import { PAGES, termOfObject, valueOfObject, VALUES } from '../../storage/store/object-names.ts'
import { namedObjects } from '../../queues/leader/repair/named-objects.ts'
import { inChunks } from '../../storage/values/value-files.ts'
import { unreadable, type Problem } from '../../base/znodes/damage.ts'
import { READS_IN_FLIGHT } from '../../base/znodes/in-parallel.ts'
import type { BackupWriter } from './backup-writer.ts'
import type { SavedCluster } from './saved-cluster.ts'

/** Saves what a cluster has in its store. The pin of the backup must exist, so that no leader deletes anything. */
export class ObjectSaver {
  readonly #objects: CommandObjects
  readonly #allowsIncomplete: boolean

  constructor(objects: CommandObjects, allowsIncomplete = false) {
    this.#objects = objects
    this.#allowsIncomplete = allowsIncomplete
  }

  /** Saves the objects that the queues in the backup name. Resolves to the problems, by the names of their objects. */
  async savePages(writer: BackupWriter, saved: SavedCluster): Promise<ReadonlyMap<string, Problem>> {
    const problems = new Map<string, Problem>()
    let names: readonly string[] = []
    try {
      names = await this.#neededPages(saved)
      for await (const { name, bytes, found } of this.#objects.readAll(names, READS_IN_FLIGHT)) {
        if ('problem' in found) problems.set(name, found)
        // A damaged object may still tell its tasks to a person.
        if (bytes !== undefined) await writer.addObject(name, bytes)
      }
    } catch (error) {
      this.#throwUnlessAllowed(error)
      for (const name of names)
        if (!problems.has(name) && !writer.objects.has(name)) problems.set(name, unreadable(error))
    }
    return problems
  }

  /** Saves large values. `isWanted` gets the name that a value has in a backup. */
  async saveValues(writer: BackupWriter, isWanted: (name: string) => boolean): Promise<void> {
    try {
      for (const object of await this.#objects.list(VALUES)) {
        const value = valueOfObject(object)
        if (value === undefined) continue
        const name = `${value.owner}.${value.hash}`
        if (isWanted(name)) await writer.addValue(name, value.hash, inChunks(this.#objects.parts(object)))
      }
    } catch (error) {
      this.#throwUnlessAllowed(error)
    }
  }

  async #neededPages({ ledger, isUnderstood }: SavedCluster): Promise<readonly string[]> {
    const named = ledger && (await namedObjects(ledger, name => this.#objects.find(name)))
    const names = new Set(named?.names)
    if (!isUnderstood || named?.isComplete === false)
      for (const name of await this.#objects.list(PAGES))
        if (termOfObject(name) !== undefined) names.add(name)
    return [...names]
  }

  #throwUnlessAllowed(error: unknown): void {
    if (!this.#allowsIncomplete || codeOf(error) !== 'STORE_UNUSABLE') throw error
  }
}
