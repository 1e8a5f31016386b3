// @module-tag ci

import { expect, test } from 'vitest'
import { storeControlOf } from '../../../src/connect/store-control.ts'
import { StoreHistory } from '../../../src/storage/store/store-history.ts'
import { LOOK_MS, NOTICE_MS } from '../../../src/storage/store/store-keeping.ts'
import { decodeSetting, encodeSetting } from '../../../src/storage/store/store-setting.ts'
import type { TermStore } from '../../../src/storage/store/term-store.ts'
import { SWEEP_MS } from '../../../src/storage/store/value-sweep.ts'
import { birthOf } from '../../../src/base/znodes/identity.ts'
import { ClusterLayout } from '../../../src/base/znodes/layout.ts'
import { StoredValues } from '../../../src/storage/values/stored-values.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { sourceOf } from '../../support/stored-jobs.ts'
import { StoreScene } from './store-scene.ts'

/** Enough for each delete that a retention of zero allows. */
const SETTLE_MS = NOTICE_MS + 2 * LOOK_MS

/** A cluster with the pages that its ledger would name. Its copies have equal tickets, and no birth reveals them. */
class History {
  readonly scene: StoreScene
  readonly layout: ClusterLayout
  readonly control: StoreScene['control']
  pages = new Map<string, Buffer>()
  term: TermStore | undefined
  #terms = 0

  constructor(scene: StoreScene, layout = scene.coordination.layout) {
    this.scene = scene
    this.layout = layout
    this.control = storeControlOf(
      { ...sourceOf(scene.zk, layout), store: scene.connect(layout) },
      scene.memory.open,
    )
  }

  static async start(forMs = 0): Promise<History> {
    const scene = await StoreScene.start(MEMORY_URL)
    scene.memory.keepsUnused = true
    await scene.control.keep({ forMs })
    const history = new History(scene)
    await history.lead()
    await history.write()
    return history
  }

  async copy(name = 'copy'): Promise<History> {
    const { zk } = this.scene
    const copy = new History(this.scene, new ClusterLayout(name))
    await zk.ensurePath(copy.layout.election)
    for (const key of ['storeClaims', 'storeKeeping'] as const)
      await zk.create(copy.layout[key], (await zk.getData(this.layout[key])).data)
    const setting = decodeSetting((await zk.getData(this.layout.store)).data, '')
    await zk.create(
      copy.layout.store,
      encodeSetting({ ...setting, birth: birthOf((await zk.exists(copy.layout.root))!) }),
    )
    copy.pages = new Map(this.pages)
    copy.#terms = this.#terms
    return copy
  }

  async lead(): Promise<void> {
    const { layout, scene } = this
    this.term?.close()
    const [path, { signal }] = [layout.election, new AbortController()]
    const check = {
      op: 'check',
      path,
      expectedVersion: (await scene.zk.setData(path, null)).version,
    } as const
    const lease = { fencingToken: 1n, path, check, signal, isHeld: () => true }
    const values = { unusedOwners: async () => [], takeBack: async () => {} }
    this.term = await scene.lead({ layout, lease, values, firstTicket: ++this.#terms })
    this.term.sweep(new Set(this.pages.keys()))
  }

  async write(): Promise<void> {
    const data = Buffer.from(`a page of ${this.layout.cluster}`)
    this.pages.set(await this.scene.passing(this.term!.write(data)), data)
    await this.scene.advance(1_500)
  }

  drain(): void {
    this.term!.remove([...this.pages.keys()])
    this.pages.clear()
  }

  async expectWhole(): Promise<void> {
    for (const [name, data] of this.pages)
      expect(await this.scene.passing(this.term!.read(name))).toEqual({ data })
    expect(this.scene.failures).toEqual([])
  }

  places(): number {
    return [...this.scene.memory.objects.keys()].filter(key => key.endsWith('/identity')).length
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.scene[Symbol.asyncDispose]()
  }
}

const DEEDS: Record<string, (history: History) => Promise<unknown>> = {
  drains: history => history.write(),
  'turns its store off': ({ scene, control }) => scene.passing(control.off()),
  'moves its store': ({ scene, control }) => scene.passing(control.set('s3://other')),
}

for (const [deed, act] of Object.entries(DEEDS)) {
  test(`histories - an old copy that ${deed} changes nothing of a stopped original`, async () => {
    await using original = await History.start()
    const { scene } = original
    const copy = await original.copy()
    await original.write()
    original.term!.close()
    const before = [...scene.memory.objects]
    await copy.lead()
    await act(copy)
    await copy.expectWhole()
    copy.drain()
    await scene.advance(2 * SETTLE_MS)
    expect([...scene.memory.objects]).toEqual(expect.arrayContaining(before))
    expect(scene.memory.pages(`${MEMORY_URL}/test-`)).toHaveLength(2)
  })

  test.for(['original', 'copy'])(
    `histories - of a fresh copy and its original, the %s ${deed}, and the other idles`,
    async who => {
      await using original = await History.start()
      const copy = await original.copy()
      const [actor, idler] = who === 'copy' ? [copy, original] : [original, copy]
      await copy.lead()
      await act(actor)
      actor.drain()
      await original.scene.advance(2 * SETTLE_MS)
      await idler.expectWhole()
    },
  )
}

test('histories - three that start at once with equal tickets overwrite nothing', async () => {
  await using original = await History.start()
  const copy = await original.copy()
  const all = [original, copy, await copy.copy('third')]
  original.scene.memory.delayMs = 100
  for (const each of all) await each.lead()
  for (const each of all) await each.write()
  await original.scene.advance(SETTLE_MS)
  original.scene.memory.delayMs = 0
  for (const each of all) await each.expectWhole()
  expect(new Set(await Promise.all(all.map(async each => (await each.control.get()).location))).size).toBe(3)
})

test('histories - at most one of two claims wins, however their requests overlap', async () => {
  await using original = await History.start()
  const { scene } = original
  original.term!.close()
  const objects = [...scene.memory.objects]
  for (let slow = 0; slow < 12; slow++) {
    scene.memory.objects.clear()
    for (const [key, data] of objects) scene.memory.objects.set(key, data)
    const rivals = [await original.copy(`a${slow}`), await original.copy(`b${slow}`)]
    let requests = 0
    scene.memory.delayMs = () => (requests++ === slow ? 300 : 0)
    const claims = rivals.map(async ({ layout }) => {
      const store = scene.connect(layout)
      return (await new StoreHistory({ zk: scene.zk, layout }, store).claim((await store.read())!, undefined))
        .state
    })
    expect(await scene.passing(Promise.all(claims))).toContain('lost')
  }
})

test('histories - the original deletes nothing while a copy, or a copy of that, still reads', async () => {
  await using original = await History.start()
  const { scene } = original
  const copy = await original.copy()
  await original.write()
  scene.memory.fail = ({ type, names }) => type === 'get' && names[0]!.startsWith('pages/')
  await copy.lead()
  await scene.advance(2_000)
  const third = await copy.copy('third')
  await third.lead()
  original.drain()
  await scene.advance(SETTLE_MS)
  scene.memory.fail = false
  await scene.advance(2 * SETTLE_MS)
  for (const each of [copy, third]) await each.expectWhole()
  expect(scene.memory.pages((await original.control.get()).location)).toEqual([])
})

test.for([true, 'answer', 'late'] as const)(
  'histories - leaders that die in a claim (%s) cause no copy, and leave few claims',
  async failure => {
    await using cluster = await History.start()
    const { memory } = cluster.scene
    for (let term = 0; term < 30; term++) {
      const isHit = ({ type }: { type: string }) => term % 3 < 2 && type === 'put'
      if (failure === 'late') memory.delayMs = request => (isHit(request) ? 1_700 : 0)
      else memory.fail = request => isHit(request) && failure
      await cluster.lead()
      await cluster.scene.advance(500)
    }
    expect(cluster.places()).toBe(1)
    expect(memory.objects.size).toBeLessThan(16)
  },
)

test('histories - a delete that arrives late hits nothing that a later copy writes', async () => {
  await using original = await History.start()
  const { scene } = original
  scene.memory.delayMs = ({ type }) => (type === 'delete' ? SETTLE_MS : 0)
  const twin = await original.copy('twin')
  await original.lead()
  await original.write()
  original.term!.remove([[...original.pages.keys()].at(-1)!])
  await scene.advance(SETTLE_MS)
  await twin.lead()
  await twin.write()
  await scene.advance(SETTLE_MS)
  await twin.expectWhole()
})

test("histories - the producer of a copy without a leader keeps its value from the original's sweep", async () => {
  await using original = await History.start()
  const { scene } = original
  const { layout } = await original.copy()
  await original.write()
  const values = new StoredValues(scene.zk, layout, scene.connect(layout))
  await scene.passing(values.keep('job', () => [Buffer.from('input')], expect.unreachable))
  expect([scene.memory.values(`${MEMORY_URL}/test-`).length, scene.memory.values().length]).toEqual([0, 1])
})

test('histories - unused pages and values stay for their time across takeovers, and a snapshot restores whole', async () => {
  await using cluster = await History.start(4 * SWEEP_MS)
  const { scene, control } = cluster
  const { location } = await control.get()
  const snapshot = await cluster.copy()
  const values = new StoredValues(scene.zk, cluster.layout, scene.connect())
  await scene.passing(values.keep('removed', () => [Buffer.alloc(1_000)], expect.unreachable))
  cluster.drain()
  for (let term = 0; term < 4; term++) {
    await cluster.lead()
    await scene.advance(SWEEP_MS - 1_000)
  }
  expect(await control.get()).toMatchObject({
    objects: { pages: 0, values: 0 },
    unused: { objects: 2, bytes: 1_022 },
  })
  await snapshot.lead()
  await scene.advance(SWEEP_MS + LOOK_MS)
  expect([scene.memory.pages(location), scene.memory.values(location)]).toEqual([[], []])
  await snapshot.expectWhole()
  expect((await snapshot.control.get()).copiedFrom).toEqual([location])
})

test('histories - a hold outlasts the retention until it ends', async () => {
  await using cluster = await History.start()
  const { scene, control } = cluster
  await control.hold()
  cluster.drain()
  await scene.advance(SETTLE_MS)
  expect(scene.memory.pages()).toHaveLength(1)
  await control.hold({ forMs: 0 })
  await scene.advance(LOOK_MS)
  expect(scene.memory.pages()).toEqual([])
})

test('histories - a store is off at once, and its place goes like an unused object', async () => {
  await using cluster = await History.start(2 * SETTLE_MS)
  const { scene, control } = cluster
  await scene.passing(control.off())
  cluster.drain()
  await scene.advance(2_000)
  expect(await control.get()).toMatchObject({ state: 'none', retired: [{ bytes: 22 }] })
  await cluster.lead()
  await scene.advance(SETTLE_MS)
  expect(scene.memory.pages()).toHaveLength(1)
  await scene.advance(SETTLE_MS + LOOK_MS)
  expect([await control.get(), scene.memory.objects.size]).toEqual([{ state: 'none', movingFrom: [] }, 0])
})

test('histories - keep refuses what is no time or size, and changes only what it is given', async () => {
  await using scene = await StoreScene.start()
  for (const options of [
    { forMs: -1 },
    { forMs: NaN },
    { forMs: Infinity },
    { maxBytes: -1 },
    { maxBytes: 0.5 },
  ])
    await expect(scene.control.keep(options)).rejects.toThrow(/must/)
  expect(await scene.control.keep({ maxBytes: 0 })).toEqual({ forMs: 86_400_000, maxBytes: 0 })
  expect(await scene.control.keep({ forMs: 1 })).toEqual({ forMs: 1, maxBytes: 0 })
})
