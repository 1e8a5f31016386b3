// @module-tag ci

import { expect, test } from 'vitest'
import { DAY_MS, layout, refusalOf } from '../../support/applications.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { HANDLERS, withBackups } from './backup-scene.ts'

const WRITES_JOB = /^multi .*\/jobs\/saved/

test.each(['a running node', 'this host'])('restore - without a store, %s gets the large values', keeper =>
  withBackups(async ({ connect, fill, backUp, restore }) => {
    const check = await fill()
    const info = await backUp()
    expect(info).toMatchObject({ cluster: 'test', largeValues: 4, objects: 0, isProtected: false })
    const copy = await connect('copy', { cluster: 'copy' })
    const isLocal = keeper === 'this host'
    if (!isLocal) await copy.work(HANDLERS)
    expect(await restore({ force: !isLocal }, copy)).toEqual({
      ...info,
      hasLostProtection: false,
      localFolder: isLocal ? expect.stringMatching(/^\/operator\//) : undefined,
    })
    // One host is too few, so the servers have copies.
    expect((await copy.zk.getChildren('/conclave/copy/value-copies')).children).toHaveLength(4)
    if (isLocal) await copy.work(HANDLERS, { valuesFolder: '/operator' })
    await check(copy)
  }),
)

test('restore - keeps the failure task of a queue, and the time at which a task expires', () =>
  withBackups(async ({ app, world, connect, backUp, restore }) => {
    await app.work(HANDLERS)
    await app.queue.configure({ failureTask: { task: 'report', queue: 'alerts' } })
    const { id } = await app.queue.add('nobody', null, { expiresInMs: 60_000 })
    await backUp()
    const copy = await connect('copy', { cluster: 'copy' })
    await restore({}, copy)
    await copy.work(HANDLERS)
    await world.sleep(60_000)
    const { tasks } = await copy.cluster.queue('alerts').list()
    expect(tasks).toMatchObject([{ input: { id, error: { code: 'TASK_EXPIRED' } } }])
  }))

test('restore - needs a store for objects, gives them a new place, and retires the old place', () =>
  withBackups(async ({ app, connect, fill, backUp, restore }) => {
    await app.cluster.store.set(MEMORY_URL)
    const check = await fill()
    const { objects } = await backUp()
    const copy = await connect('copy', { cluster: 'copy' })
    expect(await refusalOf(restore({}, copy))).toMatch(
      /^STORE_REQUIRED: .* 'conclave store set URL --cluster copy' first$/,
    )
    expect(await copy.zk.exists('/conclave/copy')).toBeNull()
    await copy.cluster.store.set('/folder')
    expect(await restore({}, copy)).toMatchObject({ keptStore: undefined, localFolder: undefined })
    expect(await backUp({}, copy)).toMatchObject({ objects, largeValues: 4 })

    const { location } = await copy.cluster.store.get()
    expect(await restore({ force: true }, copy)).toMatchObject({ keptStore: location })
    expect(await copy.cluster.store.get()).toMatchObject({
      state: 'open',
      objects: { pages: objects, values: 4 },
      retired: [{ bytes: 0 }, { location }],
    })
    await copy.work(HANDLERS)
    await check(copy)
    await copy.cluster.store.off()
    expect(await refusalOf(restore({ force: true }, copy))).toMatch(/^STORE_REQUIRED/)
  }))

test('restore - changes nothing, and leaves no object, if the store fails', () =>
  withBackups(async ({ app, operator, world: { store }, fill, backUp, restore }) => {
    await app.cluster.store.set(MEMORY_URL)
    await fill()
    await app.cluster.close()
    await backUp()
    const state = async () => [[...store.objects.keys()], await operator.zk.exists(layout.root)]
    const before = await state()
    for (const failing of [
      'get identity',
      'put identity',
      `put ${store.pages()[1]}`,
      `put ${store.values()[1]}`,
    ]) {
      store.fail = ({ type, names }) => `${type} ${names[0]}` === failing
      await expect(restore({ force: true })).rejects.toMatchObject({
        code: 'STORE_UNUSABLE',
        retryable: true,
      })
      expect(await state()).toEqual(before)
    }
    store.lose('identity')
    expect(await refusalOf(restore({ force: true }))).toMatch(
      /^STORE_NOT_FOUND: .* restore where the nodes run/,
    )
  }))

test('restore - keeps the order and the times of jobs and adds, and deletes all that came later', () =>
  withBackups(async ({ app: { cluster, queue, zk, work }, world, backUp, restore }) => {
    const addedAtMs = world.clock.wallMs()
    const delayed = await queue.add('note', 'late', { delayMs: DAY_MS })
    for (const name of 'cab') {
      await queue.add('note', name)
      await cluster.submit('other', [1], { jobId: name })
    }
    await cluster.schedule('saved', String(DAY_MS), 'note', 1)
    const { ctime } = (await zk.exists(layout.job('a')))!
    expect(await backUp()).toMatchObject({ jobs: 3, schedules: 1, hasQueues: true })
    await cluster.schedule('later', String(DAY_MS), 'note', 1)
    await cluster.submit('other', [1], { jobId: 'later' })
    const lost = await queue.add('note', 'lost')
    expect(await refusalOf(restore())).toBe(
      "CLUSTER_HAS_DATA: cluster 'test' has queues, jobs, and schedules, which a restore would delete",
    )
    // The second round saves what a restore has written.
    for (const _round of [1, 2]) {
      await world.sleep(10_000)
      await restore({ force: true, paused: true })
      expect(await backUp()).toMatchObject({ jobs: 3, schedules: 1 })
    }
    const [c, a, b] = await Promise.all(
      ['c', 'a', 'b'].map(async id => (await zk.exists(layout.job(id)))!.czxid),
    )
    expect([c! < a!, a! < b!, Number((await zk.getData(layout.inputs('a'))).data)]).toEqual([
      true,
      true,
      ctime,
    ])

    const notes: string[] = []
    await work({ note: name => notes.push(name) })
    const next = await queue.add('note', 'd')
    await world.sleep(2_000)
    expect(notes).toEqual([])
    await queue.resume()
    await next.result()
    expect([notes.join(''), await refusalOf(lost.info())]).toEqual([
      'cabd',
      expect.stringMatching(/^TASK_NOT_FOUND/),
    ])
    expect((await delayed.info()).dueAtMs).toBeLessThan(addedAtMs + DAY_MS + 5_000)
  }))

test('restore - of a backup without queues empties the queues under their leader', () =>
  withBackups(async ({ app, backUp, restore }) => {
    await app.cluster.submit('other', [1])
    await backUp()
    await restore({ force: true, paused: true })
    expect(await app.zk.exists(layout.queues.root)).toBeNull()
    await app.work(HANDLERS)
    await app.queue.add('repeat', 1, { delayMs: DAY_MS })
    await restore({ force: true })
    expect(await (await app.queue.add('repeat', 2)).result()).toBe('xx')
    expect(await app.queue.stats()).toMatchObject({ added: 1, delayed: 0 })
  }))

test('restore - refuses a task that arrives after its first look, and lets the cluster go on', () =>
  withBackups(async ({ app, backUp, restore, interrupt }) => {
    const job = await app.cluster.submit('other', [1])
    await backUp()
    await job.remove()
    const adding = interrupt('operator', /^getChildren2? \/conclave\/test$/, () => app.queue.add('repeat', 1))
    expect(await refusalOf(restore())).toMatch(/^CLUSTER_HAS_DATA: .* has queues, which/)
    await app.work(HANDLERS)
    expect(await (await adding).result()).toBe('x')
  }))

test.each([
  [/^getData \S+test\/mark-/, true],
  [WRITES_JOB, false],
  [/^multi \S+test \S+test\/mark-\S+ \S+\/producers/, true],
])('restore - one that stalls at %s stops the cluster, until another one takes over', (request, force) =>
  withBackups(async ({ app, backUp, restore, interrupt }) => {
    await app.cluster.submit('other', [1], { jobId: 'saved' })
    const task = await app.queue.add('repeat', 1)
    await backUp()
    const takeOver = async () => {
      expect(await refusalOf(backUp({}, app))).toMatch(/^RESTORING/)
      await restore({ force }, app)
    }
    const [, refusal] = await Promise.all([
      interrupt('operator', request, takeOver),
      refusalOf(restore({ force: true })),
    ])
    expect(refusal).toBe("RESTORING: another restore has taken cluster 'test' over")
    await app.work(HANDLERS)
    expect(await task.result()).toBe('x')
  }),
)

test('restore - still needs force after another one has stalled before its first change', () =>
  withBackups(async ({ app, backUp, restore, interrupt }) => {
    await app.cluster.submit('other', [1])
    await backUp()
    const second = interrupt('operator', /^getData \S+test\/mark-/, () => refusalOf(restore({}, app)))
    expect(await refusalOf(restore({ force: true }))).toMatch(/^RESTORING/)
    expect(await second).toMatch(/^CLUSTER_HAS_DATA: .* has jobs, which/)
  }))

test('restore - raises fencing tokens above those of the saved servers', () =>
  withBackups(async ({ app, backUp, restore, editMoment }) => {
    await app.work((_, { fencingToken }) => Number(fencingToken))
    await (await app.queue.add('token')).result()
    await backUp()
    const nextNumber = 2 ** 50
    editMoment({ nextNumber, lockToken: '5000000' })
    expect(await restore({ force: true })).toMatchObject({ lockTokens: 'raised' })
    expect(await (await app.queue.add('token')).result()).toBeGreaterThan(nextNumber)
  }))

test(
  'restore - only the identity of a cluster saves and replaces it, and an open copy is named',
  { tags: ['quick'] },
  () =>
    withBackups(async ({ connect, backUp, restore }) => {
      const as = (user: string) =>
        connect(user, { cluster: 'shop', auth: [{ scheme: 'digest', auth: `${user}:secret` }] })
      const [ada, bob] = [await as('ada'), await as('bob')]
      await ada.queue.add('repeat', 1)
      await expect(backUp({}, bob)).rejects.toThrow('belongs to other identities')
      expect(await backUp({}, ada)).toMatchObject({ isProtected: true })
      await expect(restore({ force: true }, bob)).rejects.toThrow('belongs to other identities')
      expect(await restore({ force: true }, ada)).toMatchObject({ hasLostProtection: false })
      expect(await restore()).toMatchObject({ hasLostProtection: true })
      await expect(restore({ forced: true })).rejects.toThrow("restore has no option 'forced'")
    }),
)

test('restore - gives a new cluster on the embedded server its default store', () =>
  withBackups(async ({ app, connect, fill, backUp, restore }) => {
    await app.cluster.store.set(MEMORY_URL)
    await fill()
    const { objects: pages } = await backUp()
    const copy = await connect('copy', { cluster: 'copy', storeFolder: '/data/store' })
    await restore({}, copy)
    expect(await copy.cluster.store.get()).toMatchObject({ url: '/data/store', objects: { pages } })
  }))

test('restore - of a cluster without queues creates none', () =>
  withBackups(async ({ app: { cluster, zk }, backUp, restore }) => {
    await cluster.submit('other', [1])
    await backUp()
    await restore({ force: true })
    expect(await zk.exists(layout.queues.root)).toBeNull()
  }))
