import { expect, test } from 'vitest'
import { announceDowngrade } from '../../src/connect/downgrade.ts'
import { MAX_KINDS, MAX_VARIANTS } from '../../src/queues/model/limits.ts'
import type { FrameItem } from '../../src/queues/model/messages.ts'
import type { StepRequest } from '../../src/base/tasks/step-request.ts'
import type { TaskId } from '../../src/base/tasks/task-id.ts'
import { bareMachine, failure, KIND } from '../support/queues/bare-machine.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'

type Rig = ReturnType<typeof bareMachine>

const OLD = { reason: 'beside an old node' }
const WEEK_MS = 7 * 86_400_000
const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

function addPriorities({ add }: Rig, count: number, itemOf = (kind: number): FrameItem => kind): TaskId[] {
  return add(
    range(count).map(itemOf),
    range(count).map(at => ({ ...KIND, priority: at + 1 })),
  )
}

function pass({ clock, machine, flush }: Rig, ms: number): void {
  clock.nowMs += ms
  machine.advance(() => new Map())
  flush()
  machine.validate()
}

function request({ ledger: { tasks }, machine, flush }: Rig, id: TaskId, step: StepRequest): void {
  machine.recordSteps('w', tasks.tickets[tasks.rowOf(id)]!, { seen: 0, requests: [step] })
  flush()
}

test.each([
  ['is present', () => OLD, 2_000, undefined],
  ['has just left', (nowMs: number) => ({ seenAtMs: nowMs - WEEK_MS + 1 }), 1_000, undefined],
  ['has just left', (nowMs: number) => ({ seenAtMs: nowMs }), 1_001, 2],
  ['left a week ago', (nowMs: number) => ({ seenAtMs: nowMs - WEEK_MS }), MAX_VARIANTS + 1, 2],
])('way back - many priorities while an old node %s (%#)', (_, oldNodesAt, count, format) => {
  const rig = bareMachine()
  rig.machine.oldNodes = oldNodesAt(rig.clock.nowMs)
  addPriorities(rig, count)
  expect([rig.ledger.tasks.count, rig.ledger.storedFormat]).toEqual([count, format])
})

test('way back - tasks of a mixed kind keep their options and states, and running ones move afterwards', () => {
  const rig = bareMachine()
  const { machine, ledger } = rig
  const ids = addPriorities(rig, 21, at => [
    at,
    { dedupKey: `k${at}`, dedupMs: 60_000, delayMs: at === 16 ? 60_000 : 0 },
  ])
  rig.start(MAX_VARIANTS)!()
  for (const _ of range(3)) rig.start(MAX_VARIANTS)!(failure('no'))
  const end = rig.start(MAX_VARIANTS)!
  const before = ids.map(rig.info)
  expect(before.slice(16).map(({ state }) => state)).toEqual([
    'delayed',
    'waiting',
    'running',
    'dead',
    'succeeded',
  ])
  machine.oldNodes = OLD
  pass(rig, 0)
  expect(ids.map(rig.info)).toEqual(before)
  expect(machine.wayBack.obstacles).toEqual([expect.stringContaining(`(${before[18]!.id}) run with options`)])
  end()
  pass(rig, 500)
  expect([machine.wayBack.obstacles, ledger.storedFormat]).toEqual([[], undefined])
  expect(JSON.stringify(ledger.catalogue.store())).not.toContain('isMixed')
  expect(ledger.catalogue.queue('q').totals.get('work')).toMatchObject({ added: 21, succeeded: 2, failed: 1 })
  pass(rig, 60_000)
  expect(ledger.catalogue.queue('q').rememberedKeys).toBe(0)
})

test('way back - names the tasks beyond the kinds that 0.3.0 can have', { tags: ['ci'] }, () => {
  const rig = bareMachine()
  const ids = addPriorities(rig, MAX_KINDS + 1)
  rig.machine.oldNodes = OLD
  pass(rig, 0)
  expect(rig.machine.wayBack.obstacles).toEqual([expect.stringContaining('exceed the 10000 combinations')])
  for (const id of ids.slice(0, 2)) rig.machine.cancel(id, 'ann')
  pass(rig, 500)
  expect(rig.machine.wayBack.obstacles).toEqual([])
})

test('way back - an own id from the inbox keeps version 1, and stays remembered while the old node runs', () => {
  const rig = bareMachine()
  rig.machine.oldNodes = OLD
  const frame = {
    producer: 2,
    number: 1,
    firstId: 7 as TaskId,
    kinds: [KIND],
    items: [[0, { ownId: 'a' }] as const],
  }
  rig.machine.addFromInbox(frame, ['null'], rig.clock.nowMs)
  expect(rig.ledger.storedFormat).toBeUndefined()
  rig.flush()
  rig.start()!()
  pass(rig, WEEK_MS)
  expect(rig.ledger.tasks.count).toBe(1)
  rig.machine.oldNodes = {}
  pass(rig, 60_000)
  expect([rig.ledger.tasks.count, rig.ledger.storedFormat]).toEqual([0, 2])
})

test.each([
  [{}, ['1', '2']],
  [OLD, ['2', '1']],
])('way back - the event of a lost race is passed on beside unread events, with %o', (oldNodes, values) => {
  const rig = bareMachine()
  rig.machine.oldNodes = oldNodes
  const id = rig.add([0])[0]!
  const wait = { kind: 'event', event: 'go', after: 0, timeoutMs: 60_000 } as const
  const send = { type: 'send', id, event: 'go' } as const
  rig.start()
  request(rig, id, { ...wait, name: 'loser' })
  rig.machine.addFrame(1, { producer: 2, number: 1, firstId: 7 as TaskId, kinds: [], items: [send, send] }, [
    '1',
    '2',
  ])
  for (const name of ['next', 'last']) request(rig, id, { ...wait, name, losers: ['loser'] })
  const { entries } = rig.ledger.tasks.details[rig.ledger.find(id)]!.journal!
  expect(entries.slice(1).map(({ end }) => end?.value)).toEqual(values)
  expect(rig.lines.some(line => line.startsWith('["put"'))).toBe(oldNodes !== OLD)
})

test('way back - loses nothing if the leader dies at any of its writes', { tags: ['ci'] }, async () => {
  for (let [fatal, hasDied] = [0, true]; hasDied; fatal++) {
    await using world = await QueueWorld.start()
    const queue = (await world.addProducer()).queue()
    world.addNode()
    await world.passing(
      queue.addMany(range(20).map(priority => ({ task: 'work', input: null, priority, delayMs: WEEK_MS }))),
    )
    const before = await world.passing(queue.list())
    let writes = 0
    hasDied = false
    world.onWrite = leader => {
      if (writes++ !== fatal) return 'pass'
      hasDied = true
      world.kill(leader)
      world.addNode()
      return 'cut'
    }
    await world.passing(announceDowngrade(world.zk, 'test', { isAnnounced: true }))
    await world.until(
      () => world.leader?.leader?.queues?.machine.wayBack.obstacles?.length !== 0 && 'version 1',
    )
    expect(String((await world.zk.getData(world.layout.queues.head)).data)).toContain('"format":1')
    expect(await world.passing(queue.list())).toEqual(before)
  }
})
