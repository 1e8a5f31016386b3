import { isDeepStrictEqual } from 'node:util'
import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { decodeJobRecord } from '../../../src/jobs/job-record.ts'
import { decodeObject } from '../../../src/storage/store/object-frame.ts'
import type { Found } from '../../../src/storage/store/term-objects.ts'
import { StoredOutcomes } from '../../../src/queues/leader/outcomes/stored-outcomes.ts'
import { VolumeReader } from '../../../src/queues/leader/outcomes/volume-reader.ts'
import { OutcomeArchive } from '../../../src/queues/leader/outcomes/outcome-archive.ts'
import { LedgerWriter } from '../../../src/queues/leader/records/ledger-writer.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import { decodeRecords } from '../../../src/queues/ledger/records.ts'
import { ShelfObject } from '../../../src/queues/ledger/shelves/shelf-object.ts'
import { decodeLines } from '../../../src/queues/model/stored-lines.ts'
import { MISSING } from '../../../src/base/znodes/damage.ts'
import type { Term } from '../../../src/base/znodes/duty.ts'
import type { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import type { MemoryStore } from '../memory-store.ts'
import type { History } from './history.ts'

/** Reads each commit as soon as it exists. Its own ledger is never folded, so it shows what a fold must preserve. */
export class Auditor {
  readonly ledger = new Ledger()
  /** Where outcomes may be. The auditor reads it without faults. */
  store: MemoryStore | undefined
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #history: History
  readonly #ended: number[] = []
  readonly #commits = new Set<string>()
  /** Its own ledger has no loans. */
  readonly #inputs = new Map<number, string>()
  #changes = 0

  constructor(zk: ZooKeeper, layout: ClusterLayout, history: History) {
    this.#zk = zk
    this.#layout = layout
    this.#history = history
  }

  async start(): Promise<void> {
    const { root, log, pages, head } = this.#layout.queues
    const watch = await this.#zk.watch(root, { recursive: true })
    const follow = async (): Promise<void> => {
      for await (const event of watch) {
        const path = 'path' in event ? event.path : ''
        if ([log, pages, head].some(each => path.startsWith(each))) this.#changes++
        if (event.type === 'nodeCreated' && /\/log\/\d+\/\d+$/.test(path))
          this.#read(path).catch(this.#history.fail)
      }
    }
    follow().catch(this.#history.fail)
    this.#followJobs(await this.#zk.watch(this.#layout.jobs, { recursive: true })).catch(this.#history.fail)
  }

  /** Loads the queues as a new leader would, and compares. Resolves to `undefined` if a leader has written meanwhile. */
  async compare(): Promise<Ledger | undefined> {
    const term = {
      zk: this.#zk,
      platform: this.#zk.platform,
      layout: this.#layout,
      lease: new AbortController(),
      logger: silentLogger,
    } as unknown as Term
    const store = new LedgerWriter(term)
    const load = async () => {
      const { ledger } = await store.load()
      for (const loan of ledger.tasks.loans.values()) {
        const found = await this.readObject(loan.object)
        if ('data' in found) loan.content = new ShelfObject(loan.object, found.data)
      }
      const archive = new OutcomeArchive(store, term, ledger.outcomePages)
      archive.stored = this.#storedOutcomes(ledger)
      return { ledger, packed: await archive.find(this.#ended) }
    }
    if ((await this.#zk.exists(this.#layout.queues.root)) === null) return undefined
    await this.#zk.sync('/')
    const changes = this.#changes
    const [loaded] = await Promise.allSettled([load()])
    await this.#zk.sync('/')
    if (changes !== this.#changes) return undefined
    if (loaded.status === 'rejected') throw loaded.reason
    const { ledger, packed } = loaded.value
    const [expected, actual] = [this.ledger, ledger].map(each => contentOf(each, this.ledger.atMs))
    for (const id of this.#ended) {
      const outcome = this.ledger.outcomes.get(id)!
      if (outcome.expiresAtMs <= this.ledger.atMs) continue
      const found = ledger.outcomes.get(id) ?? packed.get(id)
      expected.set(`outcome ${id}`, plain({ ...outcome, name: outcome.name.task }))
      actual.set(`outcome ${id}`, plain({ ...found, name: found?.name.task }))
    }
    // Leaders forget producers without a record.
    for (const [producer, last] of ledger.producers) {
      expected.set(`producer ${producer}`, this.ledger.producers.get(producer))
      actual.set(`producer ${producer}`, last)
    }
    for (const name of new Set([...expected.keys(), ...actual.keys()])) {
      if (isDeepStrictEqual(expected.get(name), actual.get(name))) continue
      const [was, is] = [expected, actual].map(each => JSON.stringify(each.get(name))?.slice(0, 500))
      throw new Error(`a reload changes ${name} from ${was} to ${is}`)
    }
    this.#history.count('reloads')
    return ledger
  }

  readonly readObject = async (name: string): Promise<Found> => {
    const [, frame] = [...(this.store?.objects ?? [])].find(([key]) => key.endsWith(`/${name}`)) ?? []
    const data = frame && (await decodeObject(name, frame))
    return data === undefined ? { problem: MISSING } : { data }
  }

  #storedOutcomes(ledger: Ledger): StoredOutcomes {
    const reader = new VolumeReader({ read: this.readObject }, () => {})
    const { clock } = this.#zk.platform
    return new StoredOutcomes({
      ledger,
      reader,
      objects: { trouble: undefined, unreadable: new Map(), describe: String },
      clock,
      scanBytes: 0,
      now: () => ledger.atMs,
    })
  }

  async #followJobs(watch: Awaited<ReturnType<ZooKeeper['watch']>>): Promise<void> {
    for await (const event of watch) {
      const jobId = event.type === 'nodeDataChanged' && /\/jobs\/([^/]+)$/.exec(event.path)?.[1]
      if (!jobId) continue
      const path = this.#layout.job(jobId)
      const tick = this.#history.tick()
      const read = await this.#zk.getData(path).catch((error: unknown) => {
        if (!(error instanceof NoNodeError)) throw error
      })
      const { state, parentId } = read ? decodeJobRecord(read.data, path) : {}
      if (parentId === undefined || state === 'uploading' || state === 'removing') continue
      const { childJobs } = this.#history
      const job = childJobs.get(jobId) ?? { parentId, ticks: new Map() }
      childJobs.set(jobId, job)
      if (!job.ticks.has(read!.stat.czxid)) job.ticks.set(read!.stat.czxid, tick)
    }
  }

  async #read(path: string): Promise<void> {
    // A test may put a commit back that it has removed.
    if (this.#commits.size === this.#commits.add(path).size) return
    const tick = this.#history.tick()
    const { data } = await this.#zk.getData(path)
    for (const [record, text] of decodeRecords(decodeLines(data, path).lines)) {
      this.#history.log.push({ record, text, tick })
      if (record[0] === 'end' || record[0] === 'duplicate') this.#ended.push(record[1])
      // The ledger changes the records that it gets.
      this.ledger.apply(structuredClone(record), text)
      if (record[0] === 'add' || (record[0] === 'change' && record[2].hasInput))
        this.#inputs.set(record[1], text)
      if (record[0] !== 'return') continue
      const { tasks } = this.ledger
      for (const row of tasks.loans.rowsOf(tasks.loans.named(record[1])!))
        tasks.keepInput(row, this.#inputs.get(tasks.ids[row]!)!)
    }
  }
}

function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value))
}

function contentOf({ tasks, catalogue, nextTicket }: Ledger, atMs: number): Map<string, unknown> {
  const content = new Map<string, unknown>([['the next ticket', nextTicket]])
  for (const { name, stored, bytes, totals, dedupKeys } of catalogue.queues.values()) {
    const keys = Object.fromEntries(
      [...dedupKeys.keys()].map(key => [key, tasks.ids[dedupKeys.holderOf(tasks, key, atMs)]]),
    )
    content.set(`queue ${name}`, plain({ stored, bytes, totals: Object.fromEntries(totals), keys }))
  }
  // A fold on the way back drops empty mixed kinds without a record.
  for (const { number, kind, tasks: count } of catalogue.kinds.values())
    if (count > 0 || !kind.isMixed) content.set(`kind ${number}`, plain({ kind, count }))
  for (const [slot, kind] of tasks.kinds.entries()) {
    if (kind === undefined) continue
    const columns = [tasks.tickets, tasks.addedAtMs, tasks.dueAtMs, tasks.details]
    const row = [
      kind.number,
      ...columns.map(column => column[slot]),
      tasks.orderKeys[slot]?.text,
      tasks.sizeOf(slot),
      tasks.inputOf(slot),
    ]
    content.set(`task ${tasks.ids[slot]}`, plain(row))
  }
  return content
}
