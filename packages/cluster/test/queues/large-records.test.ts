import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { parseNoteName } from '../../src/queues/leader/records/changed-queues.ts'
import { LedgerWriter } from '../../src/queues/leader/records/ledger-writer.ts'
import type { LogRecord } from '../../src/queues/ledger/records.ts'
import { MAX_RECORD_BYTES } from '../../src/queues/model/limits.ts'
import { encodeLines } from '../../src/queues/model/stored-lines.ts'
import { ensureQueues } from '../../src/queues/client/registration.ts'
import type { Term } from '../../src/base/znodes/duty.ts'
import type { TaskId } from '../../src/base/tasks/task-id.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'

const ID = 7 as TaskId
const INPUT = JSON.stringify(randomBytes(195_000).toString('base64'))
const EVENTS = Array.from({ length: 268 }, (_, index) => `${'待'.repeat(509)}${index}`)

const line = (record: LogRecord, text = ''): string => `${JSON.stringify(record)}\t${text}`
const SETUP = [
  line(['kind', 0, { queue: 'q', task: 'flow', attempts: 3 }]),
  line(['settings', 'q', { isPaused: true, retentionMs: 10_000 }]),
]

async function start(): Promise<QueueWorld> {
  const world = await QueueWorld.start({ foldLimits: { commits: 1_000, bytes: 1e9, ageMs: 2_000 } })
  await world.addProducer()
  await world.passing(ensureQueues(world))
  return world
}

/** Writes the log of a parked flow whose waits are all due. Then come these commits. */
async function writeFlow({ zk, layout }: QueueWorld, ...later: string[][]): Promise<void> {
  const times = { after: 0, startedAtMs: 0, dueAtMs: 1 }
  const commits = [
    [...SETUP, line(['add', ID, 0], INPUT)],
    EVENTS.map((subject, at) => line(['begin', ID, { name: String(at), kind: 'event', subject, ...times }])),
    [line(['park', ID, 0])],
    ...later,
  ]
  await zk.create(layout.queues.generation(0))
  for (const [index, lines] of commits.entries())
    await zk.create(layout.queues.commit(0, index), encodeLines({}, lines))
}

async function pagesOf({ zk, layout }: QueueWorld): Promise<readonly string[]> {
  const { children } = await zk.getChildren(layout.queues.pages)
  return children.filter(name => !name.startsWith('spare-') && parseNoteName(name) === undefined)
}

test(
  'page above 1 MB - from the log of a778c4c is written in parts, loaded, and removed with its parts',
  { tags: ['ci'] },
  async () => {
    await using world = await start()
    const errorOf = (event: string): string =>
      JSON.stringify({
        name: 'EventTimeoutError',
        message: `the event '${event}' did not arrive within 1 ms`,
      })
    await writeFlow(
      world,
      EVENTS.map((event, at) => line(['settle', ID, String(at), 'failed'], errorOf(event))),
    )
    world.addNode()
    await world.advance(5_000)
    expect((await world.zk.getChildren(world.layout.queues.log)).children).toEqual([])
    expect(await pagesOf(world)).toHaveLength(4)
    world.kill(world.leader!)
    world.addNode()
    const producer = world.producers[0]!
    const { tasks } = await world.passing(producer.queue().list())
    expect(tasks).toMatchObject([{ state: 'waiting', input: JSON.parse(INPUT) as string }])
    await world.passing(producer.connection.ask({ type: 'cancel', id: ID, by: 'ann' }))
    await world.advance(15_000)
    expect(await pagesOf(world)).toEqual([])
    expect(world.history.takeovers).toHaveLength(2)
  },
)

test('waits with long names - time out without doubling their journal', async () => {
  await using world = await start()
  await writeFlow(world)
  world.addNode()
  await world.advance(5_000)
  const { tasks } = (await world.passing(world.auditor.compare()))!
  const ends = tasks.details[tasks.rowOf(ID)]!.journal!.entries.map(
    ({ end }) => JSON.parse(end!.value) as Error,
  )
  expect(ends).toMatchObject(EVENTS.map(() => ({ name: 'EventTimeoutError', code: 'EVENT_TIMEOUT' })))
  expect(await pagesOf(world)).toHaveLength(1)
})

test.for([
  [0, 0],
  [1, 2],
  [MAX_RECORD_BYTES, 4],
] as const)(
  'commit with %i bytes too many - has %i parts, which go with the log',
  { tags: ['ci'] },
  async ([excess, parts]) => {
    await using world = await start()
    const { zk, layout } = world
    const lease = { signal: new AbortController().signal, check: { op: 'check', path: layout.queues.root } }
    const store = new LedgerWriter({ zk, layout, platform: zk.platform, lease } as unknown as Term)
    const linesOf = (input: string): string[] => [...SETUP, line(['add', ID, 0], JSON.stringify(input))]
    const commit = (input: string) => ({
      generation: 0,
      index: 0,
      lines: linesOf(input),
      ticket: 1,
      queues: [],
      needsZxid: false,
    })
    // The size of an empty commit depends on its header.
    await store.commit(commit(''))
    const room = MAX_RECORD_BYTES + excess - (await zk.getData(layout.queues.commit(0, 0))).stat.dataLength
    for (const path of [layout.queues.generation(0), layout.queues.page('log-0.queues-0')])
      await zk.deleteRecursive(path)
    const input = '待'.repeat(Math.floor(room / 3)) + 'x'.repeat(room % 3)
    await store.commit(commit(input))
    expect(await pagesOf(world)).toHaveLength(parts)
    world.addNode()
    await world.advance(5_000)
    expect(await pagesOf(world)).toHaveLength(1)
    expect((await world.passing(world.producers[0]!.queue().list())).tasks[0]!.input === input).toBe(true)
  },
)
