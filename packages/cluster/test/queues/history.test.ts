// @module-tag ci

import { actingAs, currentActor } from '@conclave/core'
import { expect, test } from 'vitest'
import { addNote, MAX_HISTORY_BYTES, MAX_NOTES_PER_TYPE } from '../../src/queues/ledger/tasks/history.ts'
import type { HistoryEntry } from '../../src/queues/model/history.ts'
import type { Note } from '../../src/queues/model/notes.ts'
import { withDurableEvents } from '../../src/queues/client/durable-events.ts'
import { AttemptRecorder } from '../../src/base/tasks/attempt-log.ts'
import type { TaskEvent } from '../../src/base/tasks/task-event.ts'
import { formatTaskId } from '../../src/base/tasks/task-id.ts'
import { bareMachine, failure, KIND } from '../support/queues/bare-machine.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import { OFTEN, startScene } from '../support/queues/scene.ts'
import type { TaskCode } from '../support/queues/scripted-flow.ts'

const PLACE = { index: 0, attempt: 1, workerId: 'w' }

function briefly(history: readonly HistoryEntry[]): string[] {
  return history.map(entry => {
    if (entry.type === 'omitted') return `${entry.count} omitted`
    if (entry.type === 'action') return `${entry.action} by ${entry.by}`
    return `${entry.attempt} ${entry.state} ${entry.error?.message ?? ''}`.trim()
  })
}

function logOf(texts: readonly string[]) {
  const recorder = new AttemptRecorder()
  for (const [atMs, text] of texts.entries()) recorder.add({ type: 'log', text, atMs, ...PLACE })
  return recorder.toLog()
}

const numbers = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, at) => from + at)

test('history - has each attempt of a dead letter, and its retry by a person', () => {
  const { add, start, info, machine, clock, flush, audits } = bareMachine()
  const [id] = add([0])
  for (const message of ['500 after charging', 'reset', '409 duplicate']) {
    clock.nowMs += 100
    start()!({ ...failure(message), log: { ...logOf([`before ${message}`]), progress: [1, { done: 1 }] } })
  }
  const endedAtMs = clock.nowMs - 200
  expect(info(id!).history[0]).toEqual({
    ...{ type: 'attempt', attempt: 1, state: 'failed', startedAtMs: endedAtMs - 5, endedAtMs },
    ...{ workerId: 'w', codeVersion: 'v1', error: { name: 'Error', message: '500 after charging' } },
    ...{ logs: [{ type: 'log', atMs: 0, text: 'before 500 after charging' }], progress: { done: 1 } },
  })
  machine.applyToDeadLetter({ type: 'retry', queue: 'q', id, by: 'ann' })
  flush()
  start()!()
  expect(briefly(info(id!).history)).toEqual([
    '1 failed 500 after charging',
    '2 failed reset',
    '3 failed 409 duplicate',
    'retry by ann',
    '1 succeeded',
  ])
  expect(audits).toEqual([{ by: 'ann', action: 'task.retry', subject: formatTaskId(id!), queue: 'q' }])
})

test('history - a task that succeeds at once writes and keeps only its run time', () => {
  const { add, start, info, lines, ledger, clock } = bareMachine()
  const [id] = add([0])
  lines.length = 0
  start()!()
  expect(lines).toEqual([`["end",${id},"succeeded",5]\t1`])
  expect(ledger.outcomes.get(id!)!.flow).toBeUndefined()
  expect(info(id!).history).toEqual([
    { type: 'attempt', attempt: 1, state: 'succeeded', endedAtMs: clock.nowMs, logs: [] },
  ])
})

test('history - with keepDetails, a success keeps its input, its worker and its log', () => {
  const { add, start, info, configure } = bareMachine()
  configure({ keepDetails: true })
  const [id] = add([0])
  start()!({ log: logOf(['fine']) })
  expect(info(id!)).toMatchObject({ input: null, history: [{ workerId: 'w', logs: [{ text: 'fine' }] }] })
})

test.for([MAX_NOTES_PER_TYPE, MAX_NOTES_PER_TYPE + 1, 100])(
  'history - keeps the first and the last of %i attempts',
  attempts => {
    const { add, start, info } = bareMachine()
    const [id] = add([0], [{ ...KIND, attempts }])
    // Repeated errors are stored once, and must survive the eviction of that copy.
    const messageOf = (attempt: number) => `outage ${Math.floor(attempt / 3)}`
    for (const attempt of numbers(1, attempts)) start()!(failure(messageOf(attempt)))
    const shown = (attempt: number) => `${attempt} failed ${messageOf(attempt)}`
    expect(briefly(info(id!).history)).toEqual([
      ...numbers(1, 5).map(shown),
      ...(attempts > MAX_NOTES_PER_TYPE ? [`${attempts - MAX_NOTES_PER_TYPE} omitted`] : []),
      ...numbers(attempts - 14, attempts).map(shown),
    ])
  },
)

test.for(['x', '\u0000', '😀'])('history - bounds huge errors and logs of %j, and counts them', char => {
  const { add, start, info, ledger, machine, flush } = bareMachine()
  const [id] = add([0], [{ ...KIND, attempts: 30 }])
  const log = logOf(Array(200).fill(char.repeat(4_000)))
  for (const attempt of numbers(1, 30))
    start()!({ ...failure(`${attempt} ${char.repeat(2_000)}`, { stack: char.repeat(4_000) }), log })
  const { history } = ledger.tasks.details[ledger.find(id!)]!
  expect(Buffer.byteLength(JSON.stringify(history!.notes))).toBe(history!.bytes)
  expect(history!.bytes).toBeLessThanOrEqual(MAX_HISTORY_BYTES)
  expect(ledger.catalogue.queue('q').bytes).toBeGreaterThan(history!.bytes)
  const entries = info(id!).history
  for (const entry of [entries[0], entries.at(-1)])
    expect(entry).toMatchObject({ logs: { length: log.lines.length }, error: { stack: expect.any(String) } })
  expect(entries).toHaveLength(MAX_NOTES_PER_TYPE + 1)
  machine.applyToDeadLetter({ type: 'discard', queue: 'q', id, by: 'ann' })
  flush()
  expect(ledger.catalogue.queue('q').bytes).toBe(0)
})

test.for([
  [{ type: 'action', action: 'restart' }, { action: 'retry' }],
  [{ type: 'attempt', state: 'parked' }, { state: 'failed' }],
  [{ type: 'step', name: 'flaky' }, { name: 'other' }],
])('history - many notes like %j do not evict a rare note', ([common, difference]) => {
  const history = { notes: [], bytes: 0 }
  const rare = { ...common, ...difference }
  for (const at of numbers(1, 60)) addNote(history, (at === 10 ? rare : { ...common }) as Note)
  expect(history.notes).toContain(rare)
})

test('history - only counts the attempts in a queue that is far beyond its maxBytes', () => {
  const { add, start, info, configure } = bareMachine()
  const [id] = add(Array(4_000).fill(0), [{ ...KIND, attempts: 1 }])
  configure({ maxBytes: 1 })
  start()!({ ...failure('no room'), log: logOf(['lost']) })
  expect(briefly(info(id!).history)).toEqual(['1 omitted', '1 failed no room'])
})

test.for([100, 101])('attempt log - keeps the first 20 and the last 80 of %i lines', count => {
  const { lines, dropped } = logOf(numbers(1, count).map(String))
  expect(lines.map(([, , text]) => Number(text))).toEqual([...numbers(1, 20), ...numbers(count - 79, count)])
  expect(dropped).toBe(count === 100 ? undefined : 1)
})

test('events - has each line once, from the history or from a node, and counts the others', async () => {
  const texts = numbers(1, 130).map(String)
  const notes: Note[] = [{ type: 'attempt', attempt: 1, state: 'failed', workerId: 'w', log: logOf(texts) }]
  const told = texts.map((text, atMs): TaskEvent => ({ type: 'log', text, atMs, ...PLACE }))
  const onNode: TaskEvent[] = [{ type: 'dropped', count: 30, workerId: 'w' }, ...told.slice(30)]
  const later: TaskEvent = { type: 'log', text: 'again', atMs: 200, ...PLACE, attempt: 2 }
  const read = async (kept: readonly TaskEvent[]) => {
    const events: TaskEvent[] = []
    const fromNodes = async function* (follow: boolean) {
      yield* follow ? [...kept, later] : kept
    }
    for await (const event of withDurableEvents(notes, true, fromNodes)) events.push(event)
    return events
  }
  const gap = (count: number) => ({ type: 'dropped', count, workerId: 'w' })
  expect(await read(onNode)).toEqual([gap(10), ...told.slice(0, 20), ...told.slice(30), later])
  expect(await read([])).toEqual([gap(30), ...told.slice(0, 20), ...told.slice(50), later])
})

test('audit - logs each command once, also if it is repeated, and nothing for a command without effect', () => {
  const { add, start, machine, flush, audits, configure } = bareMachine()
  const items = [{ type: 'configure', queue: 'q', changes: { isPaused: true }, by: 'bob' }] as const
  for (let times = 0; times < 2; times++)
    machine.addFromInbox({ producer: 2, number: 1, firstId: 1 as never, kinds: [], items }, [''], 0)
  configure({ isPaused: null })
  configure({ concurrency: 3 })
  const [first, , last] = add([0, 0, 0], [{ ...KIND, attempts: 1 }])
  for (let times = 0; times < 2; times++) {
    start()!(failure('no'))
    machine.cancel(last!, 'ann')
  }
  for (let times = 0; times < 2; times++)
    machine.applyToDeadLetter({ type: 'discard', queue: 'q', id: first!, by: 'unknown' })
  flush()
  expect(audits).toEqual([
    { by: 'bob', action: 'queue.pause', subject: 'q' },
    { by: 'ann', action: 'queue.resume', subject: 'q' },
    { by: 'ann', action: 'queue.configure', subject: 'q', changes: { concurrency: 3 } },
    { by: 'ann', action: 'task.cancel', subject: formatTaskId(last!), queue: 'q' },
    { by: 'unknown', action: 'task.discard', subject: formatTaskId(first!), queue: 'q' },
  ])
})

test('history - tells of a lost, a running and a cancelled attempt, also under the next leader', async () => {
  await using scene = await startScene(3)
  const { world, pass, runsOf } = scene
  const add = await scene.add({ runMs: 600_000 })
  await scene.untilBegun(add)
  world.kill([...world.nodes].find(({ id }) => id === runsOf(add)[0]!.nodeId)!)
  await world.until(() => runsOf(add).length < 2 && 'the task does not run again')
  const [first, second] = runsOf(add).map(({ nodeId }) => nodeId)
  const lost = { state: 'lost', workerId: first, startedAtMs: expect.any(Number) }
  expect((await pass(add.task.info())).history).toMatchObject([lost, { state: 'running', workerId: second }])
  await pass(add.task.cancel())
  const { history } = await pass(add.task.info())
  expect(history).toMatchObject([lost, { state: 'cancelled', workerId: second }, { by: currentActor() }])
  await world.advance(5_000)
  await scene.replaceLeader()
  expect((await pass(add.task.info())).history).toEqual(history)
})

test('history - a step shows its failed runs, also those of earlier attempts at its flow', async () => {
  await using world = await QueueWorld.start(OFTEN)
  const queue = (await world.addProducer()).queue()
  const runs = { own: 0, plain: 0 }
  const failsTwice = (name: keyof typeof runs) => () => {
    if (++runs[name] <= 2) throw new Error(`${name} ${runs[name]}`)
  }
  const code: TaskCode = async (_input, { step, waitFor }) => {
    await step('own', failsTwice('own'), { attempts: 3, backoff: { delayMs: 1_000 } })
    await step('plain', failsTwice('plain'))
    await waitFor('go')
  }
  world.addNode(2, { code })
  const task = await world.passing(queue.add('flow'))
  await world.until(() => runs.plain < 3 && 'the flow does not get to its wait')
  await world.advance(5_000)
  await world.passing(actingAs('ann', () => task.cancel()))
  const { steps, history } = await world.passing(task.info())
  expect(
    steps.map(step => step.failedAttempts?.map(({ attempt, error }) => [attempt, error.message])),
  ).toEqual([
    numbers(1, 2).map(run => [run, `own ${run}`]),
    numbers(1, 2).map(run => [run, `plain ${run}`]),
    undefined,
  ])
  expect(briefly(history)).toEqual(['1 failed plain 1', '2 failed plain 2', 'cancel by ann'])
})
