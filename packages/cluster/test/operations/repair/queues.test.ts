// @module-tag ci
/// <reference types="node" />
import type { ZooKeeper } from '@conclave/client'
import { expect, test } from 'vitest'
import { NoteWriter, queuesChangedBy } from '../../../src/queues/leader/records/changed-queues.ts'
import { loadLedger } from '../../../src/queues/leader/records/ledger-loader.ts'
import { Salvage } from '../../../src/queues/leader/records/losses.ts'
import { RecordReader } from '../../../src/queues/leader/records/record-reader.ts'
import { Ledger } from '../../../src/queues/ledger/ledger.ts'
import { findDamage } from '../../../src/operations/repair/find-damage.ts'
import { repairCluster } from '../../../src/operations/repair/repair-cluster.ts'
import { decodeDamage } from '../../../src/base/znodes/damage.ts'
import { parseTaskId, type TaskId } from '../../../src/base/tasks/task-id.ts'
import { QueueWorld } from '../../support/queues/queue-world.ts'

const DELAYED = { delayMs: 3_600_000 }

type Harm = (zk: ZooKeeper, path: string) => Promise<unknown>

const edit =
  (change: (data: Buffer) => Buffer | null): Harm =>
  async (zk, path) =>
    zk.setData(path, change(Buffer.from((await zk.getData(path)).data!)))

const HARMS: Record<string, Harm> = {
  'has changed bytes': edit(data => data.fill('7', data.length - 3)),
  'is cut': edit(data => data.subarray(0, -1)),
  'is empty': edit(() => null),
  'is missing': (zk, path) => zk.deleteRecursive(path),
}

/** The queue `paged` has two tasks in a page and an outcome in another. `logged` has two commits in each of two generations. */
async function start() {
  const world = await QueueWorld.start({ foldLimits: { commits: 1_000, bytes: 1e9, ageMs: 20_000 } })
  const { zk, layout } = world
  const producer = await world.addProducer()
  const add = (queue: string, options: object = DELAYED) =>
    world.passing(producer.queue(queue).add('work', 1, options))
  const takeOver = async (): Promise<void> => {
    if (world.leader !== undefined) world.kill(world.leader)
    world.addNode()
    await world.advance(1_000)
  }
  await takeOver()
  const paged = [await add('paged'), await add('paged')]
  const ended = await add('paged')
  await world.passing(ended.cancel())
  await world.advance(21_000)
  const ledger = (await world.passing(world.auditor.compare()))!
  const logged = []
  for (let term = 0; term < 2; term++) {
    await takeOver()
    logged.push(await add('logged'), await add('logged'))
  }
  const [older, newer] = (await zk.getChildren(layout.queues.log)).children.map(Number).sort((a, b) => a - b)
  // From here on, the stored queues differ from the log that the auditor has followed.
  world.auditor.compare = () => Promise.resolve(undefined)
  const commits = (await zk.exists(layout.queues.generation(newer!)))!.numChildren
  return {
    world,
    add,
    takeOver,
    paged,
    logged,
    ended,
    paths: {
      head: layout.queues.head,
      spare: layout.queues.page(`spare-${older}`),
      note: layout.queues.page(`log-${newer}.queues-0`),
      page: layout.queues.page(ledger.pages[0]!.number),
      outcomes: layout.queues.page(ledger.outcomePages[0]!.number),
      'first commit': layout.queues.commit(newer!, 0),
      'last commit': layout.queues.commit(newer!, commits - 1),
      'older generation': layout.queues.generation(older!),
      'newer generation': layout.queues.generation(newer!),
      log: layout.queues.log,
    },
    queue: (name: string) => producer.queue(name),
    paused: async () => {
      const queues = await Promise.all(
        ['paged', 'logged'].map(name => world.passing(producer.queue(name).stats())),
      )
      return queues.map(({ settings }) => settings.isPaused)
    },
    delayed: async () => {
      const queues = await Promise.all(
        ['paged', 'logged'].map(name => world.passing(producer.queue(name).stats())),
      )
      return queues.map(({ delayed }) => delayed)
    },
    find: () => world.passing(findDamage(zk, 'test')),
    repair: () => world.passing(repairCluster(zk, 'test')),
    published: async () => decodeDamage((await zk.getData(layout.damage)).data),
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

test.for(Object.keys(HARMS))('page that %s - is named, and all other tasks go on', async harm => {
  await using scene = await start()
  const { world, paths, paged } = scene
  expect(await scene.find()).toEqual([])
  await HARMS[harm]!(world.zk, paths.page)
  await scene.takeOver()
  const hasHeader = harm === 'has changed bytes' || harm === 'is cut'
  const lost = hasHeader ? `2 tasks (${paged[0]!.id}, ${paged[1]!.id}) in paged` : '2 tasks'
  const damage = [{ path: paths.page, problem: expect.any(String) as string, lost }]
  expect(await scene.published()).toEqual(damage)
  await scene.add('paged')
  expect(await scene.delayed()).toEqual([1, 4])
  await expect(world.passing(paged[0]!.result())).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })

  // The report outlives the fold that drops the page.
  await world.advance(21_000)
  await scene.takeOver()
  expect(await scene.find()).toEqual(damage)
  expect(await scene.repair()).toEqual(damage)
  expect(await scene.find()).toEqual([])
  const copies = (await world.zk.exists(world.layout.setAside))?.numChildren ?? 0
  expect(copies).toBe(harm === 'is missing' ? 0 : 1)
})

test('damaged page - leaves the servers with the next fold', async () => {
  await using scene = await start()
  const { world, paths } = scene
  await HARMS['is cut']!(world.zk, paths.page)
  await scene.takeOver()
  await scene.add('logged')
  await world.advance(21_000)
  expect(await world.zk.exists(paths.page)).toBeNull()
})

test('last commit that nobody may read - is the only record that is named', async () => {
  await using scene = await start()
  const { world, paths } = scene
  world.kill(world.leader!)
  await world.zk.setAcl(paths['last commit'], [{ scheme: 'digest', id: 'somebody:else', perms: 31 }])
  expect(await scene.find()).toMatchObject([{ path: paths['last commit'] }])
})

test('request for a repair without paths - is ignored, and the leader stays', async () => {
  await using scene = await start()
  const { world } = scene
  const terms = world.history.takeovers.length
  await world.zk.create(world.layout.repair, '{}')
  await world.advance(1_000)
  expect(await scene.delayed()).toEqual([2, 4])
  expect(world.history.takeovers).toHaveLength(terms)
})

test('page that is put back before the next fold - has lost nothing', async () => {
  await using scene = await start()
  const { zk } = scene.world
  const { data } = await zk.getData(scene.paths.page)
  await zk.setData(scene.paths.page, null)
  await scene.takeOver()
  await scene.add('paged')
  await zk.setData(scene.paths.page, data)
  await scene.takeOver()
  expect(await scene.delayed()).toEqual([3, 4])
  expect(await scene.find()).toEqual([])
})

test.for([
  ['last commit', 'has changed bytes', 3],
  ['last commit', 'is missing', 3],
  ['first commit', 'is cut', 3],
  ['first commit', 'is missing', 3],
  ['newer generation', 'is missing', 2],
  ['older generation', 'is missing', 0],
] as const)('%s that %s - pauses only the queue that it has changed', async ([record, harm, logged]) => {
  await using scene = await start()
  const { world, paths } = scene
  world.kill(world.leader!)
  await HARMS[harm]!(world.zk, paths[record])
  await expect(scene.repair()).rejects.toThrow('no node runs')
  const damage = {
    path: paths[record],
    lost: expect.stringContaining('the queue logged is paused') as string,
  }
  // The report and the pause outlive the leader that has found the damage.
  for (let term = 0; term < 2; term++) {
    await scene.takeOver()
    expect((await scene.published())[0]).toMatchObject(damage)
    expect(await scene.delayed()).toEqual([2, logged])
    expect(await scene.paused()).toEqual([false, true])
  }
  expect((await scene.repair())[0]).toMatchObject(damage)
  expect(await scene.find()).toEqual([])
  expect(await scene.paused()).toEqual([false, true])
})

test('lost pause - is not undone, and the tasks of other queues keep their tickets', async () => {
  await using scene = await start()
  const { world } = scene
  const generation = Math.max(...(await world.zk.getChildren(world.layout.queues.log)).children.map(Number))
  const { numChildren: index } = (await world.zk.exists(world.layout.queues.generation(generation)))!
  await world.passing(scene.queue('logged').pause())
  await scene.add('logged')
  const id = parseTaskId((await scene.add('paged')).id)!
  const ticketOf = async (): Promise<number | undefined> => {
    const reader = new RecordReader(world.zk, world.layout.queues, undefined)
    const { tasks } = (await world.passing(loadLedger(reader, {}))).ledger
    return tasks.tickets[tasks.rowOf(id)]
  }
  const ticket = await ticketOf()
  world.kill(world.leader!)
  for (const lost of [index, index + 1]) await world.zk.delete(world.layout.queues.commit(generation, lost))
  await scene.takeOver()
  expect(await scene.delayed()).toEqual([3, 4])
  expect(await scene.paused()).toEqual([false, true])
  expect(await ticketOf()).toBe(ticket)
})

test('notes - name each queue of every commit, and are rare under load', async () => {
  const writer = new NoteWriter()
  const notes = new Map<string, Buffer>()
  const commits = Array.from({ length: 1_000 }, (_, index) => [`q${index % 7}`, `r${index % 3}`])
  // These names do not fit into a note.
  commits[500] = Array.from({ length: 200 }, (_, at) => `${'待'.repeat(100)}${at}`)
  for (const [index, queues] of commits.entries()) {
    const note = writer.noteFor(3, index, queues)
    if (note !== undefined) notes.set(note.name, note.data)
  }
  const reader = {
    layout: { page: String },
    read: (name: string) => Promise.resolve({ data: notes.get(name) }),
  } as unknown as RecordReader
  const changedBy = (index: number) => queuesChangedBy(reader, [...notes.keys()], { generation: 3, index })
  for (const [index, queues] of commits.entries())
    expect((await changedBy(index)) ?? queues).toEqual(expect.arrayContaining(queues))
  expect([await changedBy(5), await changedBy(500)]).toEqual([commits[5], undefined])
  expect(await changedBy(999)).toBeDefined()
  expect(notes.size).toBeLessThan(110)
  const steady = new NoteWriter()
  expect(commits.filter((_, index) => steady.noteFor(4, index, ['q']) !== undefined)).toHaveLength(1)
})

test.for(
  ['head', 'spare'].flatMap(record =>
    Object.keys(HARMS).map(harm => [record as 'head' | 'spare', harm] as const),
  ),
)('%s that %s - is named and written again, and nothing is lost', async ([record, harm]) => {
  await using scene = await start()
  const { world, paths } = scene
  world.kill(world.leader!)
  await HARMS[harm]!(world.zk, paths[record])
  const damage = [{ path: paths[record], lost: expect.stringMatching(/^nothing/) as string }]
  expect(await scene.find()).toMatchObject(damage)
  await scene.takeOver()
  expect(await scene.published()).toMatchObject(damage)
  expect(await scene.delayed()).toEqual([2, 4])
  expect(await scene.paused()).toEqual([false, false])
  expect(await scene.repair()).toMatchObject(damage)
  expect(await scene.find()).toEqual([])
})

test.for([
  ['head', 'spare', [0, 4]],
  ['last commit', 'note', [2, 3]],
  ['log', 'log', [2, 0]],
] as const)(
  '%s and %s that are both missing - stop all queues until a repair',
  async ([record, other, delayed]) => {
    await using scene = await start()
    const { world, paths } = scene
    world.kill(world.leader!)
    for (const path of new Set([paths[record], paths[other]])) await world.zk.deleteRecursive(path)
    await scene.takeOver()
    expect((await scene.published())[0]).toMatchObject({ path: paths[record] })
    await expect(scene.delayed()).rejects.toThrow(
      `the queues wait for 'conclave repair', because ${paths[record]}`,
    )
    const waited = await scene.add('other')

    expect((await scene.repair())[0]).toMatchObject({
      path: paths[record],
      lost: expect.not.stringContaining('nothing') as string,
    })
    expect(await scene.delayed()).toEqual(delayed)
    await scene.takeOver()
    expect(await scene.delayed()).toEqual(delayed)
    expect(await world.passing(waited.info())).toMatchObject({ state: 'delayed' })
    expect(await scene.find()).toEqual([])
  },
)

test('frames that an earlier release has taken from the inbox - do not count as missing', async () => {
  await using scene = await start()
  const { world } = scene
  const { inbox, keeper } = world.layout.queues
  world.kill(world.leader!)
  await scene.add('paged')
  await world.zk.delete(`${inbox}/${(await world.zk.getChildren(inbox)).children[0]}`)
  expect(await scene.find()).toMatchObject([{ path: inbox, problem: 'lacks 1 batch' }])
  await world.zk.setData(keeper, JSON.stringify({ nodeId: 'old', endpoint: { host: 'old', port: 1 } }))
  expect(await scene.find()).toEqual([])
})

test.for(['page', 'head', 'first commit'] as const)(
  '%s that is damaged under its leader - is written again, and nothing is lost',
  async record => {
    await using scene = await start()
    await HARMS['has changed bytes']!(scene.world.zk, scene.paths[record])
    expect(await scene.repair()).toMatchObject([
      { path: scene.paths[record], lost: expect.stringMatching(/^nothing/) as string },
    ])
    await scene.takeOver()
    expect(await scene.delayed()).toEqual([2, 4])
    expect(await scene.find()).toEqual([])
  },
)

test.for(['has changed bytes', 'is missing'])(
  'page of outcomes that %s - is named and set aside',
  async harm => {
    await using scene = await start()
    await HARMS[harm]!(scene.world.zk, scene.paths.outcomes)
    expect(await scene.find()).toMatchObject([{ path: scene.paths.outcomes }])
    await expect(scene.world.passing(scene.ended.info())).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' })
    await scene.world.advance(100)
    expect(await scene.published()).toMatchObject([{ path: scene.paths.outcomes }])
    await scene.repair()
    expect(await scene.find()).toEqual([])
  },
)

test('damaged frame in the inbox - is named and set aside, and the other frames apply', async () => {
  await using scene = await start()
  const { world } = scene
  const { inbox } = world.layout.queues
  world.kill(world.leader!)
  await scene.add('paged')
  const path = `${inbox}/${(await world.zk.getChildren(inbox)).children[0]}`
  await scene.add('logged')
  await edit(data => data.fill('2', data.length - 1))(world.zk, path)
  await scene.takeOver()
  expect(await scene.delayed()).toEqual([2, 5])
  expect(await scene.published()).toMatchObject([{ path }])
  expect(await scene.repair()).toMatchObject([{ path }])
  expect(await scene.find()).toEqual([])
})

test.for(['keeper', 'producers', 'inbox'] as const)('missing znode %s - is created again', async name => {
  await using scene = await start()
  const { world } = scene
  world.kill(world.leader!)
  await world.zk.deleteRecursive(world.layout.queues[name])
  await scene.takeOver()
  expect(await scene.delayed()).toEqual([2, 4])
  expect((await scene.find()).map(({ path }) => path)).toEqual(
    name === 'inbox' ? [world.layout.queues.inbox] : [],
  )
})

test('result without a limit - fails with the cause while the queues wait for a repair', async () => {
  await using scene = await start()
  for (const path of [scene.paths.head, scene.paths.spare]) await scene.world.zk.setData(path, 'nonsense')
  await scene.takeOver()
  await expect(scene.world.passing(scene.paged[0]!.result())).rejects.toMatchObject({
    code: 'NO_QUEUE_LEADER',
    message: expect.stringContaining(scene.paths.head) as string,
  })
})

test('result without a limit - fails with the address of a leader whose port drops all packets', async () => {
  await using scene = await start()
  const { world } = scene
  const stranger = await world.addProducer()
  stranger.toPeers.hold()
  const { host, port } = world.leader!.endpoint
  const task = await world.passing(stranger.queue('q').add('work', 1, DELAYED))
  await expect(world.passing(task.result())).rejects.toMatchObject({
    code: 'NO_QUEUE_LEADER',
    message: expect.stringMatching(
      new RegExp(`cannot reach the leader \\w+ at ${host}:${port} .*; open that port`),
    ) as string,
  })
})

test('salvage - fails the wait for a lost child, and gives unused tickets to the tasks behind a gap', () => {
  const ledger = new Ledger()
  const salvage = new Salvage(ledger, 1_000)
  const [parent, child, later] = [1, -2, 3] as [TaskId, TaskId, TaskId]
  salvage.apply(['kind', 0, { queue: 'q', task: 'work', attempts: 1 }], '')
  salvage.apply(['add', parent, 0], 'null')
  salvage.apply(['begin', parent, { name: 'c', kind: 'child', childId: child, startedAtMs: 0, after: 0 }], '')
  salvage.apply(['park', child, 0], '')
  salvage.skip()
  salvage.resume(undefined)
  salvage.apply(['time', 5, 500], '')
  salvage.apply(['add', later, 0], 'null')
  salvage.wakeFlows()
  const { tasks } = ledger
  expect([parent, later].map(id => tasks.tickets[tasks.rowOf(id)])).toEqual([1, 1_000])
  expect(tasks.details[tasks.rowOf(parent)]!.journal!.entries[0]!.end).toMatchObject({
    status: 'failed',
    value: expect.stringContaining('task 0-2 was lost') as string,
  })
})

test('salvage - keeps one kind for a task whose queue was removed in a lost commit, and is used again', () => {
  const ledger = new Ledger()
  const salvage = new Salvage(ledger, 1_000)
  for (const number of [0, 1]) {
    salvage.apply(['kind', number, { queue: 'q', task: 'work', attempts: 1 }], '')
    salvage.apply(['add', (number + 1) as TaskId, number], 'null')
  }
  expect([...ledger.catalogue.kinds.values()].map(({ tasks }) => tasks)).toEqual([2])
})

test('salvage - lets a flow wait on for a child that is intact', () => {
  const ledger = new Ledger()
  const salvage = new Salvage(ledger, 1_000)
  const [parent, child] = [1, -2] as [TaskId, TaskId]
  salvage.apply(['kind', 0, { queue: 'q', task: 'work', attempts: 1 }], '')
  for (const id of [parent, child]) salvage.apply(['add', id, 0], 'null')
  salvage.apply(['begin', parent, { name: 'c', kind: 'child', childId: child, startedAtMs: 0, after: 0 }], '')
  salvage.wakeFlows()
  const { entries } = ledger.tasks.details[ledger.tasks.rowOf(parent)]!.journal!
  expect(entries.map(({ end }) => end)).toEqual([undefined])
})
