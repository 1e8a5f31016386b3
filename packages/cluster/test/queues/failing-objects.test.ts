// @module-tag ci

import { codeOf } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import { decodeObject } from '../../src/storage/store/object-frame.ts'
import { decodeContents } from '../../src/queues/archive/contents.ts'
import { countOf } from '../../src/queues/ledger/outcomes/outcome-summary.ts'
import { repairCluster } from '../../src/operations/repair/repair-cluster.ts'
import { decodeDamage, decodeLosses, MAX_LISTED, tasksIn, totalsOf } from '../../src/base/znodes/damage.ts'
import { SMALL } from '../support/queues/archive-rig.ts'
import { startScene } from '../support/queues/control-scene.ts'
import { HOUR_MS, range } from '../support/queues/shelved-scene.ts'

/** A shelf has about four tasks. */
const SHELVES = { ledgerBytes: 2_000, frontBytes: 400, shelfBytes: 800, soonMs: 10_000 }
const COUNT = 50

/** The paused queues `a` and `b` have most of their tasks on shelves. */
async function startBacklogs({ count = COUNT, archive = undefined as typeof SMALL | undefined } = {}) {
  const foldLimits = { commits: 20, bytes: 1e6, ageMs: 2_000, shelves: SHELVES, archive }
  const scene = await startScene(undefined, { foldLimits })
  const { world, producer, does } = scene
  await world.openStore()
  const add = (name: string, options = {}) =>
    does(
      producer
        .queue(name)
        .addMany(range(count).map(at => ({ task: 'work', input: `${name}${at}`, id: `i${at}`, ...options }))),
    )
  const tasks = []
  for (const name of ['a', 'b']) {
    await does(producer.queue(name).pause())
    tasks.push(...(await add(name)))
  }
  await world.advance(5_000)
  const published = () =>
    does(
      world.leader!.zk!.getData(world.layout.damage).then(
        ({ data }) => data,
        () => null,
      ),
    )
  return {
    ...{ ...scene, add, tasks, published, a: producer.queue('a'), b: producer.queue('b') },
    damage: async () => decodeDamage(await published()),
    shelvesOf: (name: string) =>
      [...world.auditor.ledger.shelves.values()]
        .flatMap(({ kind, summary }) => (kind.queue.name === name ? summary : []))
        .sort((x, y) => x.firstPlace - y.firstPlace),
    spoil(how: 'fail' | 'hang', objects: readonly string[]): void {
      world.store.fail = ({ names }) => how === 'fail' && objects.includes(names[0]!)
      world.store.delayMs = ({ names }) => (how === 'hang' && objects.includes(names[0]!) ? HOUR_MS : 0)
    },
  }
}

describe.for(['fail', 'hang'] as const)('objects that %s', how => {
  test('hold up only their own tasks, are named, and outlast a repair', async () => {
    await using scene = await startBacklogs()
    const { world, does, a, b, begun } = scene
    const bad = scene.shelvesOf('a').slice(0, 5)
    const held = bad.reduce((sum, { count }) => sum + count, 0)
    scene.spoil(
      how,
      bad.map(({ object }) => object),
    )
    await does(a.resume())
    await world.until(() => begun.length < COUNT - held && 'the other tasks wait')
    await scene.add('a')
    expect((await scene.add('b')).filter(task => !task.isDuplicate)).toEqual([])
    await does(b.resume())
    await does(b.drained())
    expect(begun.slice(COUNT - held)).toEqual(range(COUNT).map(at => `b${at}`))

    const named = bad.map(() => ({ problem: expect.stringMatching(/^cannot be read now: /) }))
    const options = { openS3: world.store.open }
    expect(
      await does(repairCluster(world.leader!.zk!, world.layout.cluster, undefined, options)),
    ).toMatchObject(named)
    expect(await scene.damage()).toMatchObject(named)
    expect(tasksIn(decodeLosses(await scene.published()))).toBe(held)

    scene.spoil(how, [])
    await does(a.drained())
    expect([begun.length, new Set(begun).size]).toEqual([2 * COUNT, 2 * COUNT])
    expect(await scene.damage()).toEqual([])
  })

  test('cost no outcome if they have a copy, and else only their own outcomes', async () => {
    await using scene = await startBacklogs({ archive: { ...SMALL, bytes: 500, bundleBytes: 300 } })
    const { world, does } = scene
    for (const queue of [scene.a, scene.b]) await does(queue.resume().then(() => queue.drained()))
    await world.advance(5_000)
    const { ledger } = world.leader!.leader!.queues!
    await scene.stop()
    const read = async (name: string) => {
      const [, frame] = [...world.store.objects].find(([key]) => key.endsWith(name))!
      return decodeContents((await decodeObject(name, frame))!, name)
    }
    const contents = await Promise.all(ledger.archive.volumes.map(volume => read(volume.contents[0])))
    const bundle = contents[0]!.bundles[0]!
    const copies = [
      ...ledger.archive.volumes.map(each => each.contents),
      ...contents.flatMap(({ ids }) => ids.map(each => each.copies)),
    ]
    scene.spoil(how, [bundle.object, ...copies.map(([first]) => first)])
    await scene.start()
    const ends = () => does(Promise.all(scene.tasks.map(task => task.result().catch(codeOf))))
    expect((await ends()).filter(end => !/^[ab]\d+$/.test(String(end)))).toEqual(
      Array(countOf(bundle.tallies)).fill('STORE_UNAVAILABLE'),
    )
    expect((await scene.damage()).map(({ path }) => path).join()).toContain(bundle.object)
  })
})

test.for(['put', 'delete', 'list'])('store - a %s that fails affects no read', async refused => {
  await using scene = await startBacklogs()
  const { world, does, a, producer } = scene
  await scene.add('later', { delayMs: 30_000 })
  await world.advance(3_000)
  world.store.fail = ({ type }) => type === refused
  await does(producer.queue('more').pause())
  await scene.add('more')
  await does(a.resume().then(() => a.drained()))
  await world.advance(5_000)
  expect((await scene.add('b')).filter(task => !task.isDuplicate)).toEqual([])
  expect(await does(scene.tasks.at(-10)!.cancel())).toBe(true)
  await does(producer.queue('later').drained())
})

test('store - an outage makes no object unreadable', async () => {
  await using scene = await startBacklogs()
  scene.world.store.fail = true
  await scene.does(scene.a.resume())
  await scene.world.advance(20_000)
  scene.world.store.fail = false
  await scene.does(scene.a.drained())
  expect(await scene.published()).toBeNull()
})

test('store - the leader counts the tasks of all missing shelves, although it reads none', async () => {
  await using scene = await startBacklogs({ count: 300 })
  const { world } = scene
  const shelves = [...scene.shelvesOf('a'), ...scene.shelvesOf('b')]
  expect(shelves.length).toBeGreaterThan(MAX_LISTED)
  const objects = [...world.store.objects]
  for (const { object } of shelves) world.store.lose(object)
  await world.advance(62_000)
  expect(totalsOf(await scene.damage(), await scene.published())).toEqual({
    records: shelves.length,
    tasks: shelves.reduce((sum, { count }) => sum + count, 0),
  })
  for (const [key, data] of objects) world.store.objects.set(key, data)
  await world.advance(62_000)
  expect(await scene.damage()).toEqual([])
})
