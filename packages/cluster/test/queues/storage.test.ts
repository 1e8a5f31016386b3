import { expect, test } from 'vitest'
import { MAX_INLINE_BYTES } from '../../src/storage/values/value-reference.ts'
import { QueueWorld } from '../support/queues/queue-world.ts'
import { addSleeper } from '../support/queues/scenarios.ts'

const DELAYED = { delayMs: 3_600_000 }

/** One node, which folds two seconds after a change. */
async function start(): Promise<QueueWorld> {
  const world = await QueueWorld.start({ foldLimits: { commits: 1_000, bytes: 1e9, ageMs: 2_000 } })
  await world.addProducer()
  await addSleeper(world)
  world.addNode()
  await world.advance(3_000)
  return world
}

async function folded(world: QueueWorld) {
  await world.advance(3_000)
  expect((await world.zk.getChildren(world.layout.queues.log)).children).toEqual([])
  return (await world.passing(world.auditor.compare()))!
}

test(
  'fold - stores a manifest of several parts, and the next leader removes them',
  { tags: ['ci'] },
  async () => {
    await using world = await start()
    const parts = async (): Promise<string[]> =>
      (await world.zk.getChildren(world.layout.queues.pages)).children.filter(name =>
        name.startsWith('manifest'),
      )
    const queue = world.producers[0]!.queue()
    // Each list of labels makes a kind. The parts end within characters.
    const tasks = Array.from({ length: 250 }, (_, at) => ({
      task: 'work',
      input: 1,
      needs: ['€'.repeat(900), String(at)],
      ...DELAYED,
    }))
    await world.passing(queue.addMany(tasks))
    expect((await folded(world)).catalogue.kinds.size).toBe(251)
    const before = await parts()
    expect(before).toHaveLength(2)
    world.kill(world.leader!)
    world.addNode()
    await world.passing(queue.add('work', 1, DELAYED))
    expect((await folded(world)).tasks.count).toBe(252)
    expect((await parts()).map(name => before.includes(name))).toEqual([false, false])
  },
)

test('fold - merges the pages of which most tasks have ended', async () => {
  await using world = await start()
  const tasks = Array.from({ length: 40 }, () => ({ task: 'work', input: 'x'.repeat(25_000), ...DELAYED }))
  const added = await world.passing(world.producers[0]!.queue().addMany(tasks))
  expect((await folded(world)).pages).toHaveLength(4)
  await world.passing(Promise.all(added.filter((_, at) => at % 5 > 0).map(task => task.cancel())))
  expect((await folded(world)).pages).toHaveLength(1)
})

test(
  'largest task - fits into a commit and a page, with the longest keys and a full journal',
  { tags: ['ci'] },
  async () => {
    await using world = await start()
    const queue = world.producers[0]!.queue()
    const key = '\u0001'.repeat(512)
    const options = { ...DELAYED, orderKey: key, key, dedupKey: key }
    const task = await world.passing(queue.add('work', '€'.repeat(MAX_INLINE_BYTES / 3 - 1), options))
    const send = (chars: number): Promise<void> => world.passing(task.send(key, '"'.repeat(chars)))
    for (let count = 0; count < 4; count++) await send(31_000)
    await expect(send(31_000)).rejects.toThrow('the journal of a task has at most 512 KiB')
    const small = Array.from({ length: 300 }, (_, at) => ({
      task: 'work',
      input: 1,
      ...DELAYED,
      debounceKey: `${at}${key}`.slice(0, 512),
    }))
    await world.passing(queue.addMany(small))
    expect((await folded(world)).tasks.count).toBe(302)
    expect(world.history.takeovers).toHaveLength(1)
  },
)

const DAMAGES: Record<string, [data: string | undefined, code: string]> = {
  'is missing': [undefined, 'CORRUPT_QUEUE'],
  'has no header': ['nonsense', 'CORRUPT_QUEUE'],
  'has nonsense behind its header': ['{"format":1}\nnonsense', 'CORRUPT_QUEUE'],
  'has a newer format': ['{"format":99}\n', 'NEWER_FORMAT'],
}
// The leader goes on without a damaged page, and with a spare or a note: see `repair/queues.test.ts`.
const CASES = [
  ...['head', 'commit'].flatMap(znode => Object.keys(DAMAGES).map(damage => [znode, damage])),
  ['page', 'has a newer format'],
]

test.for(CASES)(
  '%s that %s - is named, and the leader changes nothing',
  { tags: ['ci'] },
  async ([znode, damage]) => {
    await using world = await start()
    const { zk, layout, producers } = world
    const [page] = (await folded(world)).pages
    world.kill(world.leader!)
    // The next leader leaves two commits.
    world.addNode()
    await world.advance(500)
    for (let count = 0; count < 2; count++) await world.passing(producers[0]!.queue().add('work', 1, DELAYED))
    world.kill(world.leader!)
    await world.advance(100)
    const [generation] = (await zk.getChildren(layout.queues.log)).children
    const paths = {
      head: layout.queues.head,
      page: layout.queues.page(page!.number),
      commit: layout.queues.commit(Number(generation), 0),
    }
    const path = paths[znode as keyof typeof paths]
    const [data, code] = DAMAGES[damage!]!
    // Leaders of release 0.3.0 write neither.
    for (const name of (await zk.getChildren(layout.queues.pages)).children)
      if (name.startsWith(znode === 'head' ? 'spare-' : 'log-')) await zk.delete(layout.queues.page(name))
    const { data: original } = await zk.getData(path)
    await (data === undefined ? zk.delete(path) : zk.setData(path, data))
    await expect(world.passing(world.auditor.compare())).rejects.toMatchObject({
      code,
      message: expect.stringContaining(path),
    })

    const node = world.addNode()
    await world.passing(producers[0]!.queue().add('work', 1, DELAYED))
    await world.advance(3_000)
    expect(node.leader).toMatchObject({ queues: undefined })
    await (data === undefined ? zk.create(path, original) : zk.setData(path, original))
    // The auditor would miss the spare.
    world.auditor.compare = () => Promise.resolve(undefined)
    world.kill(node)
    world.addNode()
    expect(await world.passing(producers[0]!.queue().stats())).toMatchObject({ delayed: 3 })
  },
)
