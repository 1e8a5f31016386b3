// @module-tag ci

import { expect, test } from 'vitest'
import { checkBackup } from '../../../src/operations/backup/check-backup.ts'
import { LOAN_MS } from '../../../src/queues/ledger/fold.ts'
import { DAY_MS, layout, refusalOf } from '../../support/applications.ts'
import { MEMORY_URL } from '../../support/memory-store.ts'
import { FILE, HANDLERS, LARGE, withBackups } from './backup-scene.ts'

const LISTS_JOBS = /^getChildren2? \S+\/jobs$/

test('backup - names the objects that it lacks, and replaces a whole backup only by a whole one', () =>
  withBackups(async ({ app, world, fill, backUp, editMoment }) => {
    const { store, disk } = world
    await app.cluster.store.set(MEMORY_URL)
    await fill()
    await app.cluster.close()
    const { objects } = await backUp()
    const [missing, changed] = store.pages()
    store.lose(missing!)
    store.damage(changed!)
    store.lose(store.values().find(name => name.includes('result'))!)
    const lacks = /2 objects of the store and 1 large value, with at least \d+ tasks/
    for (const options of [{}, { allowMissingValues: true }])
      expect(await refusalOf(backUp(options))).toMatch(
        new RegExp(`^BACKUP_INCOMPLETE: the backup would lack ${lacks.source} \\(pages/`),
      )
    await expect(backUp({ allowIncomplete: true })).rejects.toThrow('is a whole backup')

    await disk.remove(FILE)
    const info = await backUp({ allowIncomplete: true })
    expect(info).toMatchObject({
      lacks: expect.stringMatching(lacks),
      objects: objects - 1,
      lostObjects: 2,
      largeValues: 3,
      damagedValues: 1,
      externalValues: 0,
    })
    expect(info.damage).toMatchObject([
      { path: missing, problem: 'is missing' },
      { path: changed, problem: 'is not what Conclave has written there' },
      {
        path: expect.stringMatching(/^values\//),
        problem: 'is missing, damaged or out of reach',
        lost: expect.stringMatching(/^a large value of task \d/),
      },
    ])
    // Release 0.4.0 has not noted what its files lack.
    editMoment({ gaps: undefined })
    expect(await checkBackup(FILE)).toEqual({ ...info, bytes: expect.any(Number) })

    store.fail = ({ names }) => names[0] === changed
    expect((await backUp({ allowIncomplete: true })).damage[1]!.problem).toMatch(/: the store is down$/)
    store.fail = true
    disk.put(FILE, Buffer.from('CONCLAVE'))
    expect(await refusalOf(backUp())).toBe(
      `STORE_UNUSABLE: the store ${MEMORY_URL} cannot be used: the store is down`,
    )
    const rest = await backUp({ allowIncomplete: true })
    expect([rest.lostObjects, rest.damagedValues, rest.damage[0]!.problem]).toEqual([
      objects,
      4,
      expect.stringContaining('the store is down'),
    ])
  }))

test('backup - leaves unused objects out, unless a damaged record may name them', () =>
  withBackups(async ({ app, operator, world, fill, backUp }) => {
    await app.cluster.store.set(MEMORY_URL)
    await (
      await fill()
    )(app)
    // The ledger names the objects of returned tasks until a fold closes their loans.
    await world.sleep(2 * LOAN_MS + 1)
    await app.cluster.schedule('nightly', String(DAY_MS), 'repeat', 1)
    await app.cluster.close()
    expect(await backUp()).toMatchObject({ objects: 0, largeValues: 1 })
    await world.disk.remove(FILE)
    await operator.zk.setData(layout.schedule('nightly'), 'nonsense')
    expect(await backUp({ allowIncomplete: true })).toMatchObject({
      lacks: '1 record',
      objects: world.store.pages().length,
      largeValues: 4,
    })
  }))

test.each(['queues/log', 'queues/inbox', 'jobs/job/inputs'])(
  'backup - fails with a damaged record in %s, or restores it as it is',
  folder =>
    withBackups(async ({ app, operator: { zk, queue }, backUp, restore }) => {
      await app.work(HANDLERS)
      await app.cluster.submit('other', [1], { jobId: 'job' })
      await (await app.queue.add('repeat', 1)).result()
      await app.cluster.close()
      await queue.add('repeat', 2)
      let path = `${layout.root}/${folder}`
      for (let name; (name = (await zk.getChildren(path)).children.toSorted().at(-1));) path += `/${name}`
      await zk.setData(path, 'nonsense')
      await expect(backUp()).rejects.toThrow(`would lack 1 record (${path} is not`)
      await backUp({ allowIncomplete: true })
      await restore({ force: true })
      expect(String((await zk.getData(path)).data)).toBe('nonsense')
    }),
)

test('backup - fails if a schedule has vanished', () =>
  withBackups(async ({ app, world, backUp }) => {
    await app.work(HANDLERS)
    await app.cluster.schedule('nightly', String(DAY_MS), 'repeat', 1)
    await world.sleep(3_000)
    await app.zk.deleteRecursive(layout.schedule('nightly'))
    await expect(backUp()).rejects.toThrow(`${layout.schedule('nightly')} is missing`)
  }))

test("backup - needs a host's large values from its node or from its folder", () =>
  withBackups(async ({ app, world, backUp }) => {
    await app.work(HANDLERS)
    await app.cluster.submit('other', ['j'.repeat(4 * LARGE)], { jobId: 'job' })
    await app.zk.deleteRecursive(layout.valueCopies).catch(() => {})
    const accept = world.network.accepting({ host: 'app', port: 1 })!
    world.network.serve('app', undefined as never)
    await expect(backUp()).rejects.toMatchObject({
      code: 'VALUES_UNREACHABLE',
      retryable: true,
      message: expect.stringContaining('no node on app gives'),
    })
    for (const options of [{ allowIncomplete: true }, { allowMissingValues: true }])
      expect(await backUp(options)).toMatchObject({
        missingHosts: ['app'],
        damagedValues: 0,
        lacks: '1 large value',
        damage: [{ lost: 'a large value of the job job' }],
      })
    const whole = { missingHosts: [], largeValues: 1, damage: [] }
    expect(await backUp({ valuesFolder: '/app' })).toMatchObject(whole)
    world.clock.setTimer(1_500, () => world.network.serve('app', accept))
    expect(await backUp()).toMatchObject(whole)
  }))

test("backup - takes the servers' copies of the large values of a host that is gone", () =>
  withBackups(async ({ app, fill, backUp }) => {
    await fill()
    await app.cluster.close()
    expect(await backUp()).toMatchObject({ largeValues: 4, damage: [] })
  }))

test("backup - counts the values that stay in a program's own valueStore", () =>
  withBackups(async ({ connect, backUp, editMoment }) => {
    const values = new Map()
    const valueStore = {
      put: async (key, bytes) => void values.set(key, bytes),
      get: async key => values.get(key),
      delete: async () => {},
    }
    await (await connect('own', { valueStore })).queue.add('lengthOf', 'i'.repeat(LARGE))
    const expected = { largeValues: 0, externalValues: 1, damage: [] }
    expect(await backUp()).toMatchObject(expected)
    editMoment({ gaps: undefined })
    expect(await checkBackup(FILE)).toMatchObject(expected)
  }))

test('backup - fails without a cluster, after an abort, across a restore, and after its session', () =>
  withBackups(async ({ app, world, backUp, restore, interrupt }) => {
    expect(await refusalOf(backUp())).toBe("NO_CLUSTER: there is no cluster 'test'")
    await expect(backUp({ singal: 1 })).rejects.toThrow("backup has no option 'singal'")
    await app.queue.add('repeat', 1)
    await backUp()
    const aborter = new AbortController()
    for (const [act, reason] of [
      [
        () => restore({ force: true }, app),
        /^BACKUP_FAILED: the cluster was restored or removed during the backup$/,
      ],
      [() => world.sleep(20_000), /^BACKUP_FAILED: the session of the backup has expired$/],
      [async () => aborter.abort(new Error('enough')), /enough|abort/],
    ] as const) {
      const [, refusal] = await Promise.all([
        interrupt('operator', LISTS_JOBS, act),
        refusalOf(backUp({ signal: aborter.signal })),
      ])
      expect(refusal).toMatch(reason)
    }
    expect([await world.disk.list('/saved'), (await app.zk.getChildren(layout.backups)).children]).toEqual([
      ['file'],
      [],
    ])
  }))

test.each([
  /^setData \S+\/backups\//,
  /^getData \S+\/queues\/inbox\//,
  /^getData \S+\/queues\/log\//,
  /^getChildren2? \S+\/queues$/,
])('backup - has each task once, although a new leader rewrites the queues at %s', request =>
  withBackups(async ({ app, operator, world, connect, backUp, restore, interrupt }) => {
    await app.work(HANDLERS)
    await app.queue.pause()
    await app.queue.add('repeat', 1)
    await app.cluster.close()
    await operator.queue.add('repeat', 2)
    const next = await connect('next')
    const takeOver = async () => {
      await next.work(HANDLERS)
      await next.cluster.queue('r').add('other', 1)
      await world.sleep(3_000)
    }
    await Promise.all([interrupt('operator', request, takeOver), backUp()])
    await restore({ force: true })
    expect(await next.queue.stats()).toMatchObject({ added: 2, waiting: 2 })
    expect((await next.cluster.status()).damage).toBeUndefined()
  }),
)

test('backup - fails with the reason if it may not read the queues', () =>
  withBackups(async ({ app, backUp }) => {
    await app.queue.add('repeat', 1)
    await app.zk.setAcl(layout.queues.head, [{ scheme: 'world', id: 'anyone', perms: 2 }])
    expect(await refusalOf(backUp())).toMatch(/^NO_AUTH/)
  }))

test('backup - carries the counter of ids and tokens to another cluster', () =>
  withBackups(async ({ app, connect, backUp, restore }) => {
    await app.queue.add('repeat', 1)
    await app.zk.setData(layout.counter, String(2 ** 49))
    await backUp()
    const copy = await connect('copy', { cluster: 'copy' })
    await restore({}, copy)
    await copy.work(HANDLERS)
    expect((await copy.cluster.status()).leader!.fencingToken).toBeGreaterThan(2 ** 49)
  }))
