import { NewerFormatError } from '@conclave/core'
import { decodeObject } from '../../storage/store/object-frame.ts'
import type { Found } from '../../storage/store/term-objects.ts'
import { decodeBundle, outcomesIn } from '../../queues/archive/bundle.ts'
import { loadLedger, problemOf } from '../../queues/leader/records/ledger-loader.ts'
import { lossesOfObjects, namedObjects } from '../../queues/leader/repair/named-objects.ts'
import { RecordReader, type Znodes } from '../../queues/leader/records/record-reader.ts'
import type { Ledger } from '../../queues/ledger/ledger.ts'
import { readOutcomes } from '../../queues/ledger/outcomes/outcome.ts'
import { decodeFrame, parseInboxName } from '../../queues/model/inbox-frame.ts'
import { LOST } from '../../queues/model/lost.ts'
import { checkJob } from '../repair/check-job.ts'
import { scheduleDamage } from '../repair/damaged-records.ts'
import { CHANGED, MISSING, type Loss, type Problem } from '../../base/znodes/damage.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import type { BackupFile } from './backup-records.ts'
import { NeededValues } from './needed-values.ts'
import { savedZnodes } from './saved-znodes.ts'

/** Reads a backup as the nodes would after a restore. That tells what is damaged in it, and what else it needs. */
export class SavedCluster {
  readonly damage: Loss[] = []
  readonly values: NeededValues
  /** Absent without queues, and if they have a newer format. */
  ledger: Ledger | undefined
  readonly #file: BackupFile
  readonly #layout: ClusterLayout
  readonly #znodes: Znodes
  readonly #signal: AbortSignal | undefined
  #isNewer = false

  /** The file must have all its znodes. */
  constructor(file: BackupFile, layout: ClusterLayout, takenAtMs: number, signal: AbortSignal | undefined) {
    this.values = new NeededValues(takenAtMs)
    this.#file = file
    this.#layout = layout
    this.#znodes = savedZnodes(file, layout.root)
    this.#signal = signal
  }

  /** A record that cannot be read may name any object or value. */
  get isUnderstood(): boolean {
    return this.damage.length === 0 && !this.#isNewer
  }

  async readZnodes(): Promise<void> {
    const [layout, znodes] = [this.#layout, this.#znodes]
    await this.#unlessNewer(() => this.#readQueues())
    for (const jobId of (await znodes.getChildren(layout.jobs)).children) {
      this.#signal?.throwIfAborted()
      this.damage.push(
        ...(await checkJob(znodes, layout, jobId, reference => this.values.add(reference, jobId))),
      )
    }
    for (const name of (await znodes.getChildren(layout.schedules)).children) {
      const path = layout.schedule(name)
      this.damage.push(...scheduleDamage(path, (await znodes.getData(path)).data))
    }
  }

  /** Resolves to the number of objects that the file lacks. `problems` has the causes, as far as they are known. */
  async readObjects(problems: ReadonlyMap<string, Problem> = new Map()): Promise<number> {
    if (this.ledger === undefined) return 0
    const named = await namedObjects(this.ledger, name => this.#find(name))
    const lost = new Map<string, Problem>()
    for (const name of named.names) {
      this.#signal?.throwIfAborted()
      const found = await this.#find(name)
      if ('problem' in found) lost.set(name, problems.get(name) ?? found)
      // Few bundles have a reference, and parsing all outcomes would take longer than the rest of the backup.
      else if (named.bundles.has(name) && found.data.includes('\t {'))
        await this.#unlessNewer(async () =>
          this.values.addOutcomes(outcomesIn(decodeBundle(found.data, name), name)),
        )
    }
    for (const damage of lossesOfObjects(this.ledger, named, lost)) this.damage.push(damage)
    return lost.size
  }

  async #readQueues(): Promise<void> {
    if (![...this.#file.znodes.keys()].some(path => path.startsWith('queues/'))) return
    const { queues } = this.#layout
    const reader = new RecordReader(undefined, queues, this.#signal, this.#znodes)
    const { ledger, damage } = await loadLedger(reader, {})
    this.ledger = ledger
    this.damage.push(...damage)
    this.values.addLedger(ledger)
    for (const path of ledger.outcomePages.map(({ number }) => queues.page(number))) {
      const problem = await problemOf(reader.read(path), data =>
        this.values.addOutcomes(readOutcomes(data, path).outcomes),
      )
      if (problem !== undefined) this.damage.push({ path, problem, ...LOST.outcomes })
    }
    for (const name of (await this.#znodes.getChildren(queues.inbox)).children) {
      if (parseInboxName(name) === undefined) continue
      const path = `${queues.inbox}/${name}`
      const problem = await problemOf(reader.read(path), data => {
        for (const line of decodeFrame(data, path).lines) this.values.addLine(line)
      })
      if (problem !== undefined) this.damage.push({ path, problem, ...LOST.inbox })
    }
  }

  async #find(name: string): Promise<Found> {
    const extent = this.#file.objects.get(name)
    if (extent === undefined) return { problem: MISSING }
    const data = await decodeObject(name, await this.#file.read(extent))
    return data === undefined ? { problem: CHANGED } : { data }
  }

  async #unlessNewer(read: () => Promise<void>): Promise<void> {
    try {
      await read()
    } catch (error) {
      if (!(error instanceof NewerFormatError)) throw error
      this.#isNewer = true
    }
  }
}
