import { OUTCOME_WAIT_MS } from '../../../src/queues/state/commit-log.ts'
import type { QueueEffect } from '../../../src/queues/state/effects.ts'
import type { KindBacklog } from '../../../src/queues/machine/kind-backlog.ts'
import { QueueMachine } from '../../../src/queues/machine/queue-machine.ts'
import { restoreManifest, type Fold, type Manifest } from '../../../src/queues/ledger/fold.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import { decodeRecords } from '../../../src/queues/ledger/records.ts'
import { restorePage } from '../../../src/queues/ledger/task-page.ts'
import type { FrameItem } from '../../../src/queues/model/messages.ts'
import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import type { ShelfLimits } from '../../../src/queues/shelf/shelf-limits.ts'
import { MISSING } from '../../../src/base/znodes/damage.ts'
import type { TaskKind, TaskPlacing } from '../../../src/base/tasks/step-request.ts'
import { parseTaskId, type TaskId, type Ticket } from '../../../src/base/tasks/task-id.ts'
import { KIND } from './bare-machine.ts'

/** A task with `INPUT` takes about 200 bytes. So a shelf has about 10 tasks, a front 40, and the ledger 200. */
export const SMALL_SHELVES: ShelfLimits = {
  ledgerBytes: 40_000,
  frontBytes: 8_000,
  shelfBytes: 2_000,
  soonMs: 60_000,
}
export const INPUT = JSON.stringify('x'.repeat(102))

type Request = Extract<QueueEffect, { type: 'readObject' | 'writeObject' }>

/** The machines of successive leaders. The test is their dispatcher and their store, and their servers confirm at once. */
export class ShelfMachine {
  nowMs = 1_700_000_000_000
  ledger = new Ledger()
  machine!: QueueMachine
  readonly objects = new Map<string, Buffer>()
  /** The requests that the store has not answered. */
  requests: Request[] = []
  readonly counts = { reads: 0, writes: 0, returned: 0, loggedInputs: 0 }
  readonly lost: string[] = []
  /** Whether the store answers at once. */
  isPrompt = true
  #backlogs: KindBacklog[] = []
  #fold: Fold | undefined
  readonly #pages = new Map<number, Buffer>()
  #log: { generation: number; lines: readonly string[] }[] = []
  #frames = 0
  #nextId = 2 ** 22

  constructor() {
    this.takeOver()
  }

  /** The size of the tasks that are not on shelves. */
  get ledgerBytes(): number {
    return this.ledger.tasks.bytes - this.ledger.shelves.rowBytes
  }

  /** Loads what is durable, and waits until the workers have reported. No outcome is lost. */
  takeOver(): void {
    this.load()
    this.pass(10_000)
  }

  /** The first moment of a takeover. */
  load(): void {
    if (this.#frames > 0) this.pass(OUTCOME_WAIT_MS)
    const ledger = (this.ledger = new Ledger())
    const first = this.#fold?.generation ?? 0
    if (this.#fold !== undefined) {
      const manifest = JSON.parse(this.#fold.manifest) as Manifest
      restoreManifest(ledger, manifest)
      for (const page of manifest.pages) restorePage(ledger, page, this.#pages.get(page[0])!, 'page')
    }
    this.#log = this.#log.filter(({ generation }) => generation >= first)
    for (const { lines } of this.#log)
      for (const [record, text] of decodeRecords(lines)) ledger.apply(record, text)
    const position = { generation: (this.#log.at(-1)?.generation ?? first) + 1, commits: 0, bytes: 0 }
    const ports = { now: () => this.nowMs, random: () => 0.5, onChange: () => {} }
    const limits = { commits: 50, bytes: 20_000, ageMs: Infinity, shelves: SMALL_SHELVES }
    this.machine = new QueueMachine(ledger, position, ports, limits)
    this.#backlogs = []
    this.requests = []
    this.setStore({})
  }

  setStore(state: Partial<QueueMachine['shelving']['store']>): void {
    this.machine.shelving.store = { isOpen: true, isClosing: false, isDown: false, ...state }
    this.flush()
  }

  pass(ms: number): void {
    this.nowMs += ms
    do {
      this.machine.advance(() => new Map())
      this.flush()
    } while (this.machine.nextDueAtMs <= this.nowMs || this.machine.shelving.wakeAtMs === 0)
  }

  /** Adds tasks in frames of ten. */
  add(
    count: number,
    placingOf: (at: number) => TaskPlacing | undefined = () => undefined,
    kind: TaskKind = KIND,
  ): TaskId[] {
    const items = Array.from({ length: count }, (_, at): FrameItem => {
      const placing = placingOf(at)
      return placing === undefined ? 0 : [0, placing]
    })
    const firstId = this.#nextId
    for (let at = 0; at < count; at += 10) this.#send(items.slice(at, at + 10), kind)
    return items.map((_, at) => (firstId + at) as TaskId)
  }

  configure(changes: QueueChanges): void {
    this.#send([{ type: 'configure', queue: 'q', changes }], KIND)
  }

  /** Starts the next task of any kind, with the highest priority. */
  start(pick = 0): { id: TaskId; end: (end?: 'succeeded' | 'failed') => void } | undefined {
    const backlogs = [...this.#backlogs.slice(pick % this.#backlogs.length), ...this.#backlogs]
    for (const backlog of backlogs.sort((a, b) => b.priority - a.priority)) {
      const index = backlog.readyCount() > 0 ? backlog.next() : undefined
      if (index === undefined) continue
      const attempt = backlog.start(index)
      const [name, input] = this.machine.inputsOf([index as Ticket]).lines[0]!.split('\t')
      if (input !== INPUT) throw new Error(`task ${name} has the input '${input}'`)
      this.flush()
      // The worker reports to whichever leader there is.
      const end = (end: 'succeeded' | 'failed' = 'succeeded'): void => {
        const json = end === 'succeeded' ? '1' : JSON.stringify({ name: 'Error', message: 'no' })
        const own = this.#backlogs.find(({ spec }) => spec.id === backlog.spec.id)!
        own.settle({ index, attempt, runMs: 5, end, json }, { workerId: 'w', isInFlight: () => false })
        this.flush()
      }
      return { id: parseTaskId(name!)!, end }
    }
    this.flush()
    return undefined
  }

  /** Runs tasks one after the other, and returns their ids. */
  drain(limit = Infinity): TaskId[] {
    const ids: TaskId[] = []
    for (let run; ids.length < limit && (run = this.start()) !== undefined; run.end()) ids.push(run.id)
    return ids
  }

  answer(at = 0): void {
    this.#answer(this.requests.splice(at, 1)[0]!)
    this.flush()
  }

  flush(): void {
    const { machine } = this
    for (let rounds = 0; ; rounds++) {
      if (rounds > 10_000) throw new Error('shelves go back and forth')
      const effects = machine.takeEffects()
      for (const effect of effects) this.#perform(effect)
      if (effects.length > 0) continue
      if (!this.isPrompt || this.requests.length === 0) return
      this.#answer(this.requests.shift()!)
    }
  }

  #send(items: readonly FrameItem[], kind: TaskKind): void {
    const frame = {
      producer: 1,
      number: ++this.#frames,
      firstId: this.#nextId as TaskId,
      kinds: [kind],
      items,
    }
    this.#nextId += items.length
    this.machine.addFrame(1, frame, Array(items.length).fill(INPUT))
    this.flush()
  }

  #answer(request: Request): void {
    if (request.type === 'writeObject') {
      const name = `object-${++this.counts.writes}`
      this.objects.set(name, request.data)
      return request.done(name)
    }
    const data = this.objects.get(request.name)
    this.counts.reads++
    request.done(data === undefined ? { problem: MISSING } : { data })
  }

  #perform(effect: QueueEffect): void {
    if (effect.type === 'commit') {
      this.#log.push(effect.commit)
      for (const [record, text] of decodeRecords(effect.commit.lines))
        if (record[0] === 'return') this.counts.returned += JSON.parse(text).ids.length
      this.counts.loggedInputs += effect.commit.lines.filter(line => line.endsWith(INPUT)).length
      this.machine.committed(1n)
    } else if (effect.type === 'fold') {
      this.#fold = effect.fold
      for (const { number, data } of effect.fold.pages) this.#pages.set(number, data)
      this.machine.folded()
    } else if (effect.type === 'readObject' || effect.type === 'writeObject') this.requests.push(effect)
    else if (effect.type === 'removeObjects') for (const name of effect.names) this.objects.delete(name)
    else if (effect.type === 'shelfLost') this.lost.push(effect.shelf.summary.object)
    else if (effect.type === 'loanLost') this.lost.push(effect.loan.object)
    else if (effect.type === 'durable') effect.resolve()
    else if (effect.type === 'dispatch' && effect.event.type === 'backlogAdded')
      this.#backlogs.push(effect.event.backlog as KindBacklog)
  }
}
