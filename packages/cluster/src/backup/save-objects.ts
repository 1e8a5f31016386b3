import { NewerFormatError } from '@conclave/core'
import { CommandObjects } from '../objects/command-objects.ts'
import { PAGES, termOfObject, valueOfObject, VALUES } from '../objects/object-names.ts'
import type { StoreSetting } from '../objects/store-setting.ts'
import { loadLedger } from '../queues/keep/ledger-loader.ts'
import { namedObjects } from '../queues/keep/named-objects.ts'
import { RecordReader } from '../queues/keep/record-reader.ts'
import { untilAnswered } from '../store/until-answered.ts'
import type { StoreSource } from '../values/store-source.ts'
import type { BackupWriter } from './backup-writer.ts'
import { savedZnodes } from './saved-znodes.ts'

const PAGES_IN_FLIGHT = 8

/** Saves what a cluster has in its store. The pin of the backup must exist, so that no leader deletes anything. */
export class ObjectSaver {
  readonly #source: StoreSource
  readonly #objects: CommandObjects
  readonly #signal: AbortSignal | undefined

  constructor(source: StoreSource, setting: StoreSetting, signal: AbortSignal | undefined) {
    this.#source = source
    this.#objects = new CommandObjects(source.store, setting, signal)
    this.#signal = signal
  }

  /** Saves the objects that the queues in the backup name. Resolves to the number of those that are missing or damaged. */
  async savePages(writer: BackupWriter): Promise<number> {
    let lost = 0
    const names = await this.#neededPages(writer)
    for await (const { name, bytes, found } of this.#objects.readAll(names, PAGES_IN_FLIGHT)) {
      if ('problem' in found) lost++
      // A damaged object may still tell its tasks to a person.
      if (bytes !== undefined) await writer.addObject(name, bytes)
    }
    return lost
  }

  /** Yields the large values that the backup still lacks, one at a time. `isSaved` gets the name that a value has in a backup. */
  async *values(isSaved: (name: string) => boolean): AsyncGenerator<[name: string, value: Uint8Array]> {
    const { zk, layout } = this.#source
    const names = await this.#objects.list(VALUES).catch(async (error: unknown) => {
      // Another host can save a cluster that has never used its store.
      if ((await untilAnswered(zk, () => zk.exists(layout.storedValues), this.#signal)) === null) return []
      throw error
    })
    for (const object of names) {
      const value = valueOfObject(object)
      const name = value && `${value.owner}.${value.hash}`
      if (name === undefined || isSaved(name)) continue
      const { bytes } = await this.#objects.read(object)
      if (bytes !== undefined) yield [name, bytes]
    }
  }

  /** A record that cannot be read may name any object. */
  async #neededPages(writer: BackupWriter): Promise<readonly string[]> {
    const { zk, layout } = this.#source
    const reader = new RecordReader(zk, layout.queues, this.#signal, await savedZnodes(writer, layout.root))
    const names = new Set<string>()
    try {
      const { ledger, damage } = await loadLedger(reader, {})
      const named = await namedObjects(ledger, name => this.#objects.find(name))
      for (const name of named.names) names.add(name)
      if (damage.length === 0 && named.isComplete) return [...names]
    } catch (error) {
      if (!(error instanceof NewerFormatError)) throw error
    }
    for (const name of await this.#objects.list(PAGES)) if (termOfObject(name) !== undefined) names.add(name)
    return [...names]
  }
}
