// @module-tag linux

import { deferred, nodePlatform, silentLogger, sleep } from '@conclave/core'
import { seededRandom, SimulatedDisk, VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { Chore } from '../../../src/storage/store/chore.ts'
import { FolderStore } from '../../../src/storage/store/folder-store.ts'
import { ObjectReads } from '../../../src/storage/store/object-reads.ts'
import { StoreHistory } from '../../../src/storage/store/store-history.ts'
import { readersOf } from '../../../src/storage/store/place-readers.ts'
import { StoreMeter } from '../../../src/storage/store/store-meter.ts'
import { probeStore } from '../../../src/storage/store/store-probe.ts'
import { StoreWatch } from '../../../src/storage/store/store-watch.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { StoreScene } from './store-scene.ts'

const NEVER = new AbortController().signal
const refuse = () => Promise.reject(new Error('refused'))

test('store meter - counts requests, and reports the gravest trouble that still lasts', async () => {
  const clock = new VirtualClock()
  const meter = new StoreMeter(clock)
  let alarms = 0
  meter.onTrouble = () => alarms++
  void meter.watch(() => sleep(clock, 100))
  await Promise.allSettled([meter.watch(refuse), meter.watch(refuse, AbortSignal.abort()), clock.advance(40)])
  expect(meter.report()).toEqual({ requests: 3, failures: 1, oldestRequestMs: 40, trouble: 'refused' })
  for (const [act, trouble, expectedAlarms] of [
    [() => meter.noteValue('a', 'lost'), 'lost, at a', 1],
    [() => meter.noteTerm('slow', []), 'slow', 2],
    [() => meter.noteTerm(undefined, ['page']), 'lost, at a', 3],
    [() => meter.noteTerm(undefined, []), 'lost, at a', 3],
    [() => meter.noteValue('b', undefined), 'lost, at a', 3],
    [() => clock.advance(14_999), 'lost, at a', 3],
    [() => clock.advance(1), undefined, 3],
    [() => (meter.noteValue('a', 'lost'), meter.noteValue('a', undefined)), undefined, 3],
  ] as const) {
    await act()
    expect([meter.report().trouble, alarms]).toEqual([trouble, expectedAlarms])
  }
  expect(meter.report().oldestRequestMs).toBe(0)
})

function startReads(get: (name: string) => Promise<never>, check = () => Promise.resolve()) {
  const [clock, changes] = [new VirtualClock(), [] as unknown[]]
  const onChange = () => changes.push(reads.trouble ?? reads.unreadable.size)
  const reads = new ObjectReads({
    platform: { clock, random: seededRandom(1) },
    get,
    check,
    onChange,
    signal: NEVER,
  })
  return { clock, reads, changes }
}

test('store - an object is unreadable after three failures, and four such objects are tried at a time', async () => {
  const [tries, names, answer] = [{}, ['a', 'b', 'c', 'd', 'e', 'f'], deferred<never>()]
  const { clock, reads, changes } = startReads(name =>
    (tries[name] = (tries[name] ?? 0) + 1) <= 3 ? refuse() : answer.promise,
  )
  const told: number[] = []
  const answers = Promise.all(names.map(name => reads.read(name, () => told.push(tries[name]))))
  await clock.advance(10_000)
  void reads.read('a', () => told.push(0))
  expect([told, Object.values(tries).filter(count => count === 4).length]).toEqual([[3, 3, 3, 3, 3, 3, 0], 4])
  reads.forget(['other', ...names])
  answer.reject(new Error('refused'))
  await clock.advance(10_000)
  expect([await answers, changes.join(''), clock.timers]).toEqual([
    Array(6).fill(undefined),
    '123456543210',
    0,
  ])
})

test.each([
  ['the object', undefined, 4_000, 1],
  ['the store', refuse, 2_000, 'the store has not answered for 2 s'],
])('store - a read that hangs is blamed on %s', async (_, check, afterMs, change) => {
  const { clock, reads, changes } = startReads(() => deferred<never>().promise, check)
  void reads.read('a')
  await clock.advance(afterMs - 1)
  expect(changes).toEqual([])
  for (const ms of [1, 10_000]) {
    await clock.advance(ms)
    expect(changes).toEqual([change])
  }
})

test('chore - rests between runs, runs regularly, and reports its failure', async () => {
  const [clock, runs] = [new VirtualClock(0), [] as unknown[]]
  const work = async () => (runs.push(clock.wallMs()) === 4 ? refuse() : undefined)
  const chore = new Chore(work, {
    clock,
    restMs: 10,
    everyMs: 100,
    signal: NEVER,
    onFailure: error => runs.push(String(error)),
  })
  expect(chore.isStarted).toBe(false)
  for (const _request of [1, 2, 3]) chore.request()
  await clock.advance(1_000)
  expect([chore.isStarted, runs]).toEqual([true, [0, 10, 110, 210, 'Error: refused']])
})

test('store - a leader that cannot read a page resigns for one that can, with growing rests', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const [store, leaving, times, logs] = [
    scene.connect(),
    new AbortController(),
    [] as number[],
    [] as unknown[],
  ]
  scene.memory.fail = ({ names }) => names[0] === 'pages/1-0'
  store.meter.noteTerm('stuck', ['pages/1-0'])
  let rounds = 0
  const running = new StoreWatch({
    store,
    logger: { log: (...line) => void logs.push(line) },
    wantedUrl: 's3://ignored',
    hasValueStore: false,
    // The candidate must be better in three rounds in a row.
    askCandidates: async ({ url }) =>
      new Map(url === MEMORY_URL ? [[++rounds < 3 ? 'lucky' : 'good', {}]] : []),
    resign: () => void times.push(store.clock.nowMs()),
  }).run(leaving.signal)
  await scene.advance(50_000)
  leaving.abort()
  await running.catch(() => {})
  expect([rounds, times.slice(1).map((ms, at) => ms - times[at]!)]).toEqual([15, [6_600, 12_600, 21_600]])
  expect(logs[0]).toEqual([
    'warn',
    expect.stringContaining('another node leads'),
    { reason: 'the store is down' },
  ])
})

test('store - a probe names each request that fails, and leaves nothing', async () => {
  await using scene = await StoreScene.start()
  const probe = async (id: string) =>
    Object.keys(
      await probeStore(scene.connect(), { url: MEMORY_URL, id }, { timeoutMs: 100, objects: [] }),
    ).sort()
  expect([await probe(''), await probe('unmarked'), scene.memory.objects.size]).toEqual([[], ['read'], 0])
  scene.memory.fail = true
  expect(await probe('')).toEqual(['delete', 'list', 'read', 'write'])
})

test('store - a reader is active for ten minutes after its note, and stalled for a week', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const [store, name, weekMs] = [scene.connect(), 'history/reader-a', 7 * 86_400_000]
  const { place } = (await store.read())!
  const states: string[] = []
  for (const ageMs of [599_999, 600_000, weekMs - 1, weekMs]) {
    await store.at(place!).put(name, Buffer.from(String(store.clock.wallMs() - ageMs)), NEVER)
    states.push(await readersOf(store, place!, [name, 'history/reader-gone', 'identity'], NEVER))
  }
  expect(states).toEqual(['active', 'stalled', 'stalled', 'none'])
})

test('store - the log has the start and the end of an outage once', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const logs: unknown[] = []
  const term = await scene.lead({ logger: { log: (...line) => void logs.push(line) } })
  scene.memory.fail = true
  const writing = term.write(Buffer.from('page'))
  await scene.advance(3_000)
  scene.memory.fail = false
  await scene.passing(writing)
  expect(logs).toEqual([
    ['warn', 'the store does not answer', { reason: 'the store is down' }],
    ['info', 'the store answers again'],
  ])
  await scene.control.off()
  await scene.until(() => term.isClosing, 'the setting')
  expect(term.obstacle).toContain('the cluster has no store')
})

test('folder store - a write that fails leaves no file', async () => {
  const disk = new SimulatedDisk()
  await disk.makeFolder('/store')
  disk.onOperation = operation => void (operation.startsWith('write') && (disk.failure = 'ENOSPC'))
  await expect(
    new FolderStore({ ...nodePlatform, disk }, '/store').put('pages/1', Buffer.from('a'), NEVER),
  ).rejects.toThrow('ENOSPC')
  expect(await disk.list('/store/unfinished')).toEqual([])
})

test('store - a setting of another place is outdated, although a restored snapshot repeats its version', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  const store = scene.connect()
  const stale = { ...(await store.read())!, place: await store.prepare(MEMORY_URL) }
  const history = new StoreHistory({ zk: scene.zk, layout: scene.coordination.layout }, store)
  expect(await history.claim(stale, undefined)).toMatchObject({ state: 'outdated' })
})

test('store - a failure is forgotten if the cluster has no store', async () => {
  await using scene = await StoreScene.start()
  const [store, leaving] = [scene.connect(), new AbortController()]
  await store.meter.watch(refuse).catch(() => {})
  const running = new StoreWatch({
    store,
    logger: silentLogger,
    wantedUrl: undefined,
    hasValueStore: false,
    askCandidates: refuse,
    resign() {},
  }).run(leaving.signal)
  await scene.advance(4_000)
  leaving.abort()
  await running.catch(() => {})
  expect(store.meter.report().trouble).toBeUndefined()
})

test('store - the leader asks once a minute whether a large value is still used', async () => {
  await using scene = await StoreScene.start(MEMORY_URL)
  scene.memory.objects.set(
    `${(await scene.control.get()).location}/values/queues_2finput-1.${'a'.repeat(64)}`,
    Buffer.alloc(1),
  )
  let questions = 0
  await scene.lead({ values: { unusedOwners: async () => (questions++, []), takeBack: refuse } })
  await scene.advance(61_000)
  expect(questions).toBe(2)
})
