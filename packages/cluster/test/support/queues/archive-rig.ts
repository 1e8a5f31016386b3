import { VirtualClock } from '@conclave/testing'
import type { Found, TermObjects } from '../../../src/storage/store/term-objects.ts'
import { ARCHIVE_LIMITS, type ArchiveLimits } from '../../../src/queues/archive/archive-machine.ts'
import { QueueMachine } from '../../../src/queues/machine/queue-machine.ts'
import { Archivist } from '../../../src/queues/leader/outcomes/archivist.ts'
import { Searches } from '../../../src/queues/leader/admin/searches.ts'
import { ShelfReader } from '../../../src/queues/leader/admin/shelf-reader.ts'
import { namedObjects } from '../../../src/queues/leader/repair/named-objects.ts'
import { OutcomeArchive } from '../../../src/queues/leader/outcomes/outcome-archive.ts'
import type { Znode } from '../../../src/queues/leader/records/record-reader.ts'
import { foldLedger, restoreManifest, type Manifest } from '../../../src/queues/ledger/fold.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import type { Outcome } from '../../../src/queues/ledger/outcomes/outcome.ts'
import { CAPACITY, type Capacity } from '../../../src/queues/model/limits.ts'
import { MISSING, type Damage } from '../../../src/base/znodes/damage.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import type { TaskId } from '../../../src/base/tasks/task-id.ts'

export const HOUR_MS = 3_600_000
export const SMALL: ArchiveLimits = {
  ...ARCHIVE_LIMITS,
  bytes: 8_000,
  pages: 8,
  bundleBytes: 3_000,
  blockRows: 64,
}

const LAYOUT = new ClusterLayout('test')
const START_MS = 1_700_000_000_000
/** The archive never lets more turns of the event loop pass between two requests. */
const QUIET_TURNS = 6

/** The objects of a store, as all terms see them. */
export class PlainObjects implements TermObjects {
  readonly data = new Map<string, Buffer>()
  readonly reads: string[] = []
  requests = 0
  isOpen = true
  isClosing = false
  trouble: string | undefined
  readonly unreadable = new Map<string, string>()
  readonly #listeners: (() => void)[] = []
  #waiting: (() => void)[] = []

  change(state: Partial<Pick<TermObjects, 'isOpen' | 'isClosing' | 'trouble'>>): void {
    Object.assign(this, state)
    if (this.trouble === undefined) for (const resume of this.#waiting.splice(0)) resume()
    for (const listener of this.#listeners) listener()
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  async write(data: Uint8Array): Promise<string> {
    const name = `object-${await this.#request()}`
    this.data.set(name, Buffer.from(data))
    return name
  }

  async read(name: string): Promise<Found> {
    this.reads.push(name)
    await this.#request()
    const data = this.data.get(name)
    return data === undefined ? { problem: MISSING } : { data }
  }

  remove(names: readonly string[]): void {
    void this.#request().then(() => names.forEach(name => this.data.delete(name)))
  }

  sweep(): void {}

  describe(name: string): string {
    return `store/${name}`
  }

  async #request(): Promise<number> {
    const number = ++this.requests
    if (this.trouble !== undefined) await new Promise<void>(resume => this.#waiting.push(resume))
    return number
  }
}

export interface Ending extends Partial<Pick<Outcome, 'status' | 'value' | 'flow'>> {
  readonly id: number
  readonly queue?: string
  readonly retentionMs?: number
}

/** The outcomes of a leader, without tasks and links. Its servers confirm at once. */
export class ArchiveRig {
  readonly clock = new VirtualClock()
  readonly objects = new PlainObjects()
  readonly pages = new Map<string, Buffer>()
  readonly damage: Damage[] = []
  /** All that have ever ended. */
  readonly outcomes: Outcome[] = []
  manifest = ''
  ledger!: Ledger
  archive!: OutcomeArchive
  archivist!: Archivist
  ended!: Searches
  readonly #limits: { readonly archive: ArchiveLimits; readonly capacity: Capacity }
  readonly #names = new Map<string, Outcome['name']>()
  readonly #offsetMs = START_MS - this.clock.nowMs()
  #term = new AbortController()

  constructor(archive = ARCHIVE_LIMITS, capacity = CAPACITY) {
    this.#limits = { archive, capacity }
    this.takeOver()
  }

  get nowMs(): number {
    return this.clock.nowMs() + this.#offsetMs
  }

  get pageBytes(): number {
    return [...this.pages.values()].reduce((sum, { length }) => sum + length, 0)
  }

  /** A new leader loads the last manifest. */
  takeOver(): void {
    this.#term.abort()
    const { signal } = (this.#term = new AbortController())
    const [ledger, now] = [new Ledger(), () => this.nowMs]
    if (this.manifest !== '') restoreManifest(ledger, JSON.parse(this.manifest) as Manifest)
    const read = async (path: string) =>
      this.pages.has(path) ? ({ data: this.pages.get(path) } as Znode) : undefined
    const onDamage = (damage: Damage): void => void this.damage.push(damage)
    const archive = new OutcomeArchive({ read }, { layout: LAYOUT }, ledger.outcomePages, onDamage)
    const ports = { now, random: Math.random, onChange: () => {} }
    const machine = new QueueMachine(ledger, { generation: 0, commits: 0, bytes: 0 }, ports)
    const { clock, objects } = this
    const onFailure = (error: unknown): never => {
      throw error
    }
    const handlers = { foldSoon: () => this.#fold(), onDamage, onFailure }
    this.archivist = new Archivist({
      ledger,
      archive,
      objects,
      limits: this.#limits,
      clock,
      now,
      signal,
      ...handlers,
    })
    const { searchState } = machine
    const unused = { cache: undefined!, flush: undefined!, whileStill: undefined! }
    const shelves = new ShelfReader({ ...unused, machine, ledger, objects, clock })
    Object.assign(this, { ledger, archive, ended: new Searches(searchState, archive, shelves) })
    this.archivist.advance()
  }

  /** Ends tasks, with a fold after each `perFold` of them. Resolves when the work that follows is durable. */
  async end(endings: readonly Ending[], perFold = 100): Promise<void> {
    for (const [at, { id, queue = 'q', retentionMs = HOUR_MS, ...rest }] of endings.entries()) {
      const name = this.#names.get(queue) ?? { queue, task: 'work' }
      this.#names.set(queue, name)
      const times = { addedAtMs: START_MS, endedAtMs: this.nowMs, expiresAtMs: this.nowMs + retentionMs }
      const plain = { status: 'succeeded', value: String(id), attempts: 1, flow: undefined } as const
      this.outcomes.push({ id: id as TaskId, name, ...plain, ...times, ...rest })
      this.ledger.outcomes.add(this.outcomes.at(-1)!)
      if ((at + 1) % perFold !== 0 && at + 1 < endings.length) continue
      this.#fold()
      await this.pass(1)
    }
    await this.pass(1_000)
  }

  /** Resolves when no more work can go on at the later time. */
  async pass(ms: number): Promise<void> {
    await this.clock.advance(ms)
    for (let quiet = 0; quiet < QUIET_TURNS; quiet++) {
      const { requests } = this.objects
      await this.clock.advance(0)
      if (this.objects.requests !== requests) quiet = 0
    }
  }

  find(ids: readonly number[]): Promise<Map<number, Outcome>> {
    return this.archive.find(ids as readonly TaskId[])
  }

  /** Returns the ids of the outcomes that can no longer be found. */
  async lostIds(): Promise<number[]> {
    const ids = this.outcomes.map(({ id }) => id)
    const found = await this.find(ids)
    return ids.filter(id => !found.has(id))
  }

  /** What the last manifest names. */
  async named(): Promise<string[]> {
    const ledger = new Ledger()
    restoreManifest(ledger, JSON.parse(this.manifest) as Manifest)
    return [...(await namedObjects(ledger, name => this.objects.read(name))).names].sort()
  }

  #fold(): void {
    this.ledger.atMs = this.nowMs
    const fold = foldLedger(this.ledger, 1, this.#limits.capacity)
    this.archivist.packed()
    this.archive.add(fold)
    for (const { number, data } of fold.pages) this.pages.set(LAYOUT.queues.page(number), data)
    this.manifest = fold.manifest
    for (const number of fold.obsolete) this.pages.delete(LAYOUT.queues.page(number))
    this.archive.written(fold)
    this.archivist.written(fold)
  }
}
