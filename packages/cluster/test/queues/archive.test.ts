// @module-tag ci

import { shuffle } from '@conclave/core'
import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ARCHIVE_LIMITS } from '../../src/queues/archive/archive-machine.ts'
import { decodeContents } from '../../src/queues/archive/contents.ts'
import { namedObjects } from '../../src/queues/leader/repair/named-objects.ts'
import { STORE_TIME_MS } from '../../src/queues/leader/cold/store-time.ts'
import type { Outcome } from '../../src/queues/ledger/outcomes/outcome.ts'
import { LOST } from '../../src/queues/model/lost.ts'
import type { Search } from '../../src/queues/model/questions.ts'
import type { Filter } from '../../src/queues/model/task-filter.ts'
import { CHANGED, MISSING } from '../../src/base/znodes/damage.ts'
import { BLOCK_IDS, formatTaskId, parseTaskId, type TaskId } from '../../src/base/tasks/task-id.ts'
import { ArchiveRig, HOUR_MS, SMALL, type Ending } from '../support/queues/archive-rig.ts'

const FIRST_ID = 400_000_000 * BLOCK_IDS
const MONTH_MS = 30 * 24 * HOUR_MS

const idsOf = (count: number, idAt = (at: number) => FIRST_ID + at): number[] =>
  Array.from({ length: count }, (_, at) => idAt(at))
const plain = (count: number): Ending[] => idsOf(count).map(id => ({ id }))
const shuffled = <T>(items: T[]): T[] => shuffle(seededRandom(1), items)

const ORDERS: Record<string, (count: number) => number[]> = {
  'in order': count => idsOf(count),
  'in any order': count => shuffled(idsOf(count)),
  'of many producers': count => idsOf(count, at => FIRST_ID + (at % 50) * 2 ** 19 + Math.floor(at / 50)),
  'of short-lived producers': count => idsOf(count, at => FIRST_ID + at * 2_048),
  'with children': count => shuffled(idsOf(count, at => (at % 2 === 0 ? FIRST_ID + at : -at))),
}

async function filled(endings: readonly Ending[] = plain(3_000), limits = SMALL): Promise<ArchiveRig> {
  const rig = new ArchiveRig(limits)
  await rig.end(endings)
  return rig
}

function oldestVolume({ ledger, objects }: ArchiveRig) {
  const volume = ledger.archive.volumes[0]!
  return { volume, ...decodeContents(objects.data.get(volume.contents[0])!, '') }
}

async function expectOnlyNamedObjects(rig: ArchiveRig): Promise<void> {
  expect([...rig.objects.data.keys()].sort()).toEqual(await rig.named())
}

test.for(Object.keys(ORDERS))('archive - finds each outcome of tasks %s with few reads', async order => {
  const rig = await filled(ORDERS[order]!(6_000).map(id => ({ id })))
  const { objects, outcomes } = rig
  const { length: volumes } = rig.ledger.archive.volumes
  expect(volumes).toBeLessThanOrEqual(5)
  expect(rig.pageBytes).toBeLessThanOrEqual(SMALL.bytes)
  await expectOnlyNamedObjects(rig)
  for (const outcome of outcomes.filter((_, at) => at % 293 === 0)) {
    objects.reads.length = 0
    rig.takeOver()
    expect(objects.reads).toEqual([])
    expect((await rig.find([outcome.id])).get(outcome.id)).toEqual(outcome)
    expect(objects.reads.length).toBeLessThanOrEqual(order === 'in order' ? 3 : 2 * volumes + 1)
  }
  expect(await rig.lostIds()).toEqual([])
  rig.takeOver()
  objects.reads.length = 0
  expect((await rig.find([FIRST_ID + 2 ** 40, 5, -(2 ** 30)])).size).toBe(0)
  expect(objects.reads).toEqual([])
})

test('archive - counts what is in the store', async () => {
  const rig = await filled()
  const sizes = [...rig.objects.data.values()].map(({ length }) => length)
  expect(rig.ledger.archive.totals()).toEqual({
    outcomes: 3_000 - 100 * rig.pages.size,
    objects: sizes.length,
    bytes: sizes.reduce((sum, size) => sum + size),
  })
})

test('archive - moves nothing up to its limit of pages', async () => {
  const rig = new ArchiveRig()
  await rig.end(plain(ARCHIVE_LIMITS.pages), 1)
  expect([rig.objects.requests, JSON.parse(rig.manifest).usesStore]).toEqual([0, undefined])
  await rig.end([{ id: 1 }])
  expect([rig.pages.size, JSON.parse(rig.manifest).usesStore]).toEqual([ARCHIVE_LIMITS.pages / 8, true])
})

test('archive - moves nothing below its limit of bytes', async () => {
  const rig = new ArchiveRig()
  const large = plain(21).map(({ id }) => ({ id, value: 'x'.repeat(100_000) }))
  await rig.end(large.slice(1))
  expect(rig.objects.requests).toBe(0)
  await rig.end(large.slice(0, 1))
  expect(rig.pageBytes).toBeLessThanOrEqual(ARCHIVE_LIMITS.bytes / 8)
  expect(await rig.lostIds()).toEqual([])
})

test('archive - the manifest lists a bounded number of volumes', async () => {
  const rig = new ArchiveRig({ ...SMALL, volumes: 2 })
  const endings = plain(8_000)
  while (endings.length > 0) {
    await rig.end(endings.splice(0, 500))
    expect(rig.ledger.archive.volumes.length).toBeLessThanOrEqual(2)
    expect(rig.manifest.length).toBeLessThan(2_000)
  }
  expect(await rig.lostIds()).toEqual([])
})

test('archive - removes expired objects in a quiet cluster, and makes no other request', async () => {
  const rig = await filled()
  const { requests } = rig.objects
  await rig.pass(HOUR_MS - 2_000)
  expect(rig.objects.requests).toBe(requests)
  await rig.pass(2_000)
  await rig.pass(1_000)
  expect([rig.objects.data.size, rig.pages.size, JSON.parse(rig.manifest).usesStore]).toEqual([
    0,
    0,
    undefined,
  ])
  const last = rig.objects.requests
  await rig.pass(MONTH_MS)
  expect(rig.objects.requests).toBe(last)
})

test('archive - a queue with a long retention keeps nothing of a queue with a short one', async () => {
  const isLong = (id: number): boolean => id % 20 === 0
  const rig = await filled(
    idsOf(4_000).map(id =>
      isLong(id) ? { id, queue: 'long', retentionMs: MONTH_MS } : { id, queue: 'short' },
    ),
  )
  for (let minutes = 0; minutes < 70; minutes += 5) await rig.pass(300_000)
  await expectOnlyNamedObjects(rig)
  expect([...rig.objects.data.values()].filter(data => data.includes('short'))).toEqual([])
  expect(rig.ledger.archive.volumes.every(({ indexed, outcomes }) => indexed === outcomes)).toBe(true)
  expect((await rig.lostIds()).filter(isLong)).toEqual([])
})

const ERROR = JSON.stringify({ name: 'Error', message: 'declined' })

/** Two queues, some failures, a key for each task, and a few order keys. */
function mixed(order: string): Ending[] {
  return ORDERS[order]!(1_000).map((id, at) => ({
    id,
    queue: at % 3 === 0 ? 'other' : 'q',
    flow: { ownId: `own-${at}`, orderKey: `customer-${at % 7}` },
    ...(at % 40 === 1 && { status: 'failed', value: ERROR }),
  }))
}

/** Follows the pages as a caller does, and notes the most reads that one request has needed. */
async function listAll(rig: ArchiveRig, search: Search): Promise<{ ids: number[]; mostReads: number }> {
  const ids: number[] = []
  let mostReads = 0
  for (let position = {}; ;) {
    rig.objects.reads.length = 0
    const { views, next, nextAtMs, isCut } = await rig.ended.list({ ...search, ...position })
    mostReads = Math.max(mostReads, rig.objects.reads.length)
    ids.push(...views.map(({ id }) => id))
    if (next === undefined) return { ids, mostReads }
    if (!isCut) expect(views).toHaveLength(search.limit)
    position = { after: parseTaskId(formatTaskId(next as TaskId))!, afterMs: nextAtMs }
  }
}

test.for(['in order', 'with children'])('archive - lists and counts tasks %s', async order => {
  const rig = await filled(mixed(order))
  const [since, until] = [rig.outcomes[250]!.endedAtMs, rig.outcomes[750]!.endedAtMs]
  const cases: [Filter, (outcome: Outcome) => boolean][] = [
    [{ state: 'succeeded' }, () => true],
    [{ state: 'failed', error: 'declined' }, () => true],
    [{ state: 'succeeded', error: 'declined' }, () => false],
    [{ state: 'cancelled' }, () => true],
    [{ state: 'succeeded', key: 'customer-3' }, ({ flow }) => flow!.orderKey === 'customer-3'],
    [{ state: 'succeeded', key: 'own-101' }, ({ flow }) => flow!.ownId === 'own-101'],
    [{ state: 'succeeded', since, until }, ({ endedAtMs }) => endedAtMs >= since && endedAtMs < until],
  ]
  for (const [filter, isMatch] of cases) {
    const all = rig.outcomes.filter(
      each => each.name.queue === 'q' && each.status === filter.state && isMatch(each),
    )
    expect(await rig.ended.count({ queue: 'q', filter })).toBe(all.length)
    for (const isNewestFirst of [false, true]) {
      all.sort((a, b) => (isNewestFirst ? b.endedAtMs - a.endedAtMs || b.id - a.id : a.id - b.id))
      rig.takeOver()
      const { ids, mostReads } = await listAll(rig, { queue: 'q', filter, isNewestFirst, limit: 150 })
      expect(ids).toEqual(all.map(({ id }) => id))
      if (filter.key === undefined) expect(mostReads).toBeLessThanOrEqual(25)
    }
  }
})

test('archive - a key and a count need no search of the bundles', async () => {
  const rig = await filled(mixed('in any order'))
  const { length: volumes } = rig.ledger.archive.volumes
  const { reads } = rig.objects
  rig.takeOver()
  reads.length = 0
  await rig.ended.count({ queue: 'q', filter: { state: 'succeeded' } })
  expect(reads).toHaveLength(volumes)
  const views = await rig.ended.findByKey('own-99', 9)
  expect(views).toMatchObject([{ id: rig.outcomes[99]!.id, queue: 'other' }])
  expect(reads.length).toBeLessThanOrEqual(2 * volumes + 1)
})

test('archive - an aggregate reads up to its limit of bytes', async () => {
  const bytesOf = ({ ledger, objects }: ArchiveRig): number =>
    ledger.archive.volumes
      .flatMap(({ contents }) => decodeContents(objects.data.get(contents[0])!, '').bundles)
      .reduce((sum, { bytes }) => sum + bytes, 0)
  const value = JSON.stringify({ name: 'Error', message: 'declined' })
  const failed = plain(3_000).map(each => ({ ...each, status: 'failed' as const, value }))
  const needed = bytesOf(await filled(failed))
  const group = async (scanBytes: number): Promise<unknown> => {
    const { ended } = await filled(failed, { ...SMALL, scanBytes })
    return ended.failureGroups({ queue: 'q', filter: { state: 'failed' } })
  }
  expect(await group(needed)).toMatchObject([{ count: 3_000 }])
  await expect(group(needed - 1)).rejects.toThrow('choose a shorter period with since and until')
})

test('archive - a store that is down fails only the questions that need it, and loses nothing', async () => {
  const rig = await filled()
  rig.takeOver()
  rig.objects.change({ trouble: 'connection refused' })
  const cold = rig.find([FIRST_ID]).catch((error: unknown) => error)
  await rig.end(idsOf(2_000, at => FIRST_ID + 3_000 + at).map(id => ({ id })))
  expect((await rig.find([FIRST_ID + 3_000])).size).toBe(1)
  expect(rig.pageBytes).toBeGreaterThan(SMALL.bytes)
  await rig.pass(STORE_TIME_MS)
  expect(await cold).toMatchObject({
    code: 'STORE_UNAVAILABLE',
    message: expect.stringContaining('connection refused'),
  })
  rig.objects.change({ trouble: undefined })
  await rig.pass(0)
  await rig.pass(1_000)
  expect(rig.pageBytes).toBeLessThanOrEqual(SMALL.bytes)
  expect([await rig.lostIds(), rig.damage]).toEqual([[], []])
})

test('archive - nothing moves while the store is not open, even if a write has begun', async () => {
  const rig = new ArchiveRig(SMALL)
  rig.objects.change({ trouble: 'slow' })
  await rig.end(plain(2_000))
  rig.objects.change({ isOpen: false, trouble: undefined })
  await rig.pass(1_000)
  expect([rig.objects.data.size, rig.pages.size, rig.ledger.archive.volumes]).toEqual([0, 20, []])
})

test.for([
  [MISSING, (rig: ArchiveRig, name: string) => rig.objects.data.delete(name)],
  [CHANGED, (rig: ArchiveRig, name: string) => rig.objects.data.get(name)!.fill(48, 500, 520)],
] as const)('archive - a bundle that %s is named, and harms only its outcomes', async ([problem, harm]) => {
  const rig = await filled()
  const { object, firstId, lastId } = oldestVolume(rig).bundles[1]!
  const own = idsOf(lastId - firstId + 1, at => firstId + at)
  harm(rig, object)
  expect(await rig.lostIds()).toEqual(own)
  expect(rig.damage).toEqual([
    { path: `store/${object}`, problem, lost: `the outcomes of ${own.length} tasks` },
  ])
  rig.takeOver()
  await rig.archivist.giveUp(new Set([`store/${object}`]))
  await rig.pass(1_000)
  expect([await rig.lostIds(), rig.damage.length]).toEqual([own, 1])
  await expectOnlyNamedObjects(rig)
})

test.for(['contents', 'block'])(
  'archive - a lost copy of the %s harms nothing, and is written again',
  async part => {
    const rig = await filled()
    const { volume, ids } = oldestVolume(rig)
    const [name] = part === 'contents' ? volume.contents : ids[0]!.copies
    rig.objects.data.delete(name)
    rig.takeOver()
    expect(await rig.lostIds()).toEqual([])
    expect(rig.damage[0]).toEqual({
      path: `store/${name}`,
      problem: MISSING,
      lost: LOST.nothing.lost,
      isHarmless: true,
    })
    await rig.pass(0)
    await rig.pass(1_000)
    await expectOnlyNamedObjects(rig)
  },
)

test('archive - a volume without contents forbids a sweep, and stays until a repair', async () => {
  const rig = await filled()
  const { volume } = oldestVolume(rig)
  for (const name of volume.contents) rig.objects.data.delete(name)
  rig.takeOver()
  const listed = () => namedObjects(rig.ledger, name => rig.objects.read(name))
  expect(await rig.lostIds()).toHaveLength(volume.outcomes)
  await rig.end(idsOf(4_000, at => FIRST_ID + 3_000 + at).map(id => ({ id })))
  expect(await listed()).toMatchObject({ isComplete: false })
  await rig.archivist.giveUp(new Set(rig.damage.map(({ path }) => path)))
  expect(await listed()).toMatchObject({ isComplete: true })
  expect(await rig.lostIds()).toHaveLength(volume.outcomes)
})

test('archive - a repair keeps an object that has come back', async () => {
  const rig = await filled()
  await rig.archivist.giveUp(new Set([`store/${oldestVolume(rig).bundles[0]!.object}`]))
  expect(await rig.lostIds()).toEqual([])
})

test('archive - when the store closes, the newest outcomes return as far as they fit', async () => {
  const rig = new ArchiveRig(SMALL, { bytes: 8 * 50_000, tasks: 1_000 })
  await rig.end(plain(3_000))
  rig.objects.change({ isOpen: false, isClosing: true })
  await rig.pass(0)
  await rig.pass(1_000)
  expect([rig.objects.data.size, JSON.parse(rig.manifest).usesStore]).toEqual([0, undefined])
  expect(rig.pageBytes).toBeGreaterThan(45_000)
  expect(rig.pageBytes).toBeLessThanOrEqual(50_000)
  rig.takeOver()
  expect(await rig.lostIds()).toEqual(idsOf(3_000 - 100 * rig.pages.size))
})
