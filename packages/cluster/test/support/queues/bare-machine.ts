import type { AuditEntry } from '@conclave/core'
import type { KindBacklog } from '../../../src/queues/machine/kind-backlog.ts'
import { QueueMachine } from '../../../src/queues/machine/queue-machine.ts'
import { OutcomeArchive } from '../../../src/queues/leader/outcomes/outcome-archive.ts'
import { Responder } from '../../../src/queues/leader/admin/responder.ts'
import { Searches } from '../../../src/queues/leader/admin/searches.ts'
import { ShelfReader } from '../../../src/queues/leader/admin/shelf-reader.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import type { FrameItem } from '../../../src/queues/model/messages.ts'
import type { QueueChanges } from '../../../src/queues/model/queue-settings.ts'
import { infoOf } from '../../../src/queues/client/task-info.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import type { AttemptResult } from '../../../src/base/tasks/outcome.ts'
import type { TaskKind } from '../../../src/base/tasks/step-request.ts'
import type { TaskId } from '../../../src/base/tasks/task-id.ts'

export const KIND: TaskKind = { queue: 'q', task: 'work', attempts: 3 }

/** The machine of a leader. The test is its dispatcher, and its servers confirm at once. It folds only on request. */
export function bareMachine() {
  const clock = { nowMs: 1_700_000_000_000 }
  const ledger = new Ledger()
  const ports = { now: () => clock.nowMs, random: Math.random, onChange: () => {} }
  const limits = { commits: Infinity, bytes: Infinity, ageMs: Infinity }
  const machine = new QueueMachine(ledger, { generation: 0, commits: 0, bytes: 0 }, ports, limits)
  // No page is ever written, so the archive keeps all in memory.
  const archive = new OutcomeArchive(undefined!, { layout: new ClusterLayout('test') }, [])
  const backlogs: KindBacklog[] = []
  const lines: string[] = []
  const audits: AuditEntry[] = []
  let [frames, nextId] = [0, 2 ** 22]
  const flush = (): void => {
    // No outcome waits for a later commit.
    machine.whenDurable(() => {})
    for (let effects; (effects = machine.takeEffects()).length > 0;)
      for (const effect of effects) {
        if (effect.type === 'commit') {
          for (const line of effect.commit.lines) lines.push(line)
          machine.committed(1n)
        } else if (effect.type === 'packed') archive.add(effect.fold)
        else if (effect.type === 'fold') machine.folded()
        else if (effect.type === 'audit') audits.push(effect.entry)
        else if (effect.type === 'durable') effect.resolve()
        else if (effect.type === 'dispatch' && effect.event.type === 'backlogAdded')
          backlogs.push(effect.event.backlog as KindBacklog)
      }
  }
  const { signal } = new AbortController()
  const unused = { cache: undefined!, objects: undefined!, clock: undefined! }
  const reader = new ShelfReader({
    ...unused,
    machine,
    ledger,
    flush,
    whileStill: work => work(),
  })
  const add = (items: readonly FrameItem[], kinds = [KIND]): TaskId[] => {
    const frame = { producer: 1, number: ++frames, firstId: nextId as TaskId, kinds, items }
    machine.addFrame(1, frame, Array(items.length).fill('null'))
    flush()
    return items.map(() => nextId++ as TaskId)
  }
  /** Starts the next task of a kind, and returns the function that ends the attempt. */
  const start = (kind = 0) => {
    const backlog = backlogs[kind]
    const index = backlog?.next()
    if (backlog === undefined || index === undefined) return undefined
    const attempt = backlog.start(index)
    backlog.begin(index, 0)
    return (result: Partial<AttemptResult> = {}): void => {
      const from = { workerId: 'w', codeVersion: 'v1', isInFlight: () => false }
      backlog.settle({ index, attempt, runMs: 5, end: 'succeeded', json: '1', ...result }, from)
      flush()
    }
  }
  return {
    ...{ clock, ledger, machine, archive, lines, audits, flush, add, start, backlogs },
    searches: new Searches(machine.searchState, archive, reader),
    responder: new Responder(machine, archive, reader, undefined!, signal),
    configure: (changes: QueueChanges) => add([{ type: 'configure', queue: 'q', changes, by: 'ann' }]),
    info: (id: TaskId) => infoOf(JSON.parse(JSON.stringify(machine.inspection.inspect(id)))),
    fold(): void {
      machine.foldSoon()
      flush()
    },
  }
}

export function failure(message: string, more: object = {}): Partial<AttemptResult> {
  return { end: 'failed', json: JSON.stringify({ name: 'Error', message, ...more }) }
}
