import { nodePlatform, silentLogger, UsageError, type DiskFile } from '@conclave/core'
import { OPEN_ACL, OpCode } from '@conclave/protocol'
import { SimulatedDisk } from '@conclave/testing'
import fc from 'fast-check'
import { Readable } from 'node:stream'
import { beforeAll, expect, test } from 'vitest'
import { LatencyStats } from '../../src/admin/server-stats.ts'
import { receiveSnapshot } from '../../src/restore.ts'
import { Snapshots, type HeldSnapshot } from '../../src/snapshots.ts'
import { ServerState } from '../../src/server-state.ts'
import { DataFolder } from '../../src/storage/data-folder.ts'
import { recover } from '../../src/storage/recovery.ts'
import { readSnapshot } from '../../src/storage/snapshot-reader.ts'
import { CorruptDataError } from '../../src/storage/storage-errors.ts'
import { describeState, ScriptedServer, TICK_MS } from '../support/scripted-server.ts'

const FORMS = ['none', 'gz', 'snappy'] as const

test.each(FORMS)('snapshot - can be read back (%s)', async form => {
  const server = await ScriptedServer.start()
  server.execute({ type: OpCode.createSession, timeoutMs: 30_000 })
  for (let i = 0; i < 50; i++) server.create(`/znode-${i}`)
  server.execute({
    type: OpCode.setAcl,
    path: '/znode-1',
    acl: [{ perms: 1, scheme: 'ip', id: '10.0.0.1' }],
    version: 1,
  })
  server.execute({
    type: OpCode.createContainer,
    path: '/box',
    data: null,
    acl: [{ perms: 31, scheme: 'world', id: 'anyone' }],
    parentCversion: 51,
  })
  server.execute({
    type: OpCode.create,
    path: '/mine',
    data: null,
    acl: [{ perms: 31, scheme: 'world', id: 'anyone' }],
    ephemeral: true,
    parentCversion: 52,
  })
  await server.commit.drain()
  const written = await server.snapshot(form)
  const { zxid } = written
  await server.disk.remove('data/version-2/log.1')
  expect(zxid).toBe(server.state.lastZxid)
  const reading = await readSnapshot(server.disk, written, new ServerState(TICK_MS))
  expect(reading).toMatchObject({ lastZxid: zxid, isExact: true })
  expect(await server.reread()).toEqual(describeState(server.state))
})

test.each(FORMS.flatMap(form => [[form, 'made'] as const, [form, 'read back'] as const]))(
  'snapshot - taken while the tree changes under it, the log makes good the difference (%s, %s)',
  { tags: ['ci'] },
  async (form, origin) => {
    let server = await ScriptedServer.start()
    for (let i = 0; i < 600; i++) server.create(`/old-${i}`, 'x'.repeat(1_000))
    await server.commit.drain()
    if (origin === 'read back') {
      await server.snapshot()
      server = await ScriptedServer.start(server.disk)
    }
    await server.commit.roll()
    const taken = server.snapshot(form)
    let changes = 0
    let done = false
    void taken.then(() => (done = true))
    while (!done) {
      const i = (changes++ * 241) % 600
      if (server.state.tree.get(`/old-${i}`) !== undefined)
        server.execute({ type: OpCode.delete, path: `/old-${i}` })
      server.create(`/new-${changes}`)
      server.create(`/new-${changes}/below`)
      // The iteration visits a path that was deleted and created again twice.
      if (changes % 2 === 0) {
        server.execute({ type: OpCode.delete, path: `/new-${changes}/below` })
        server.execute({ type: OpCode.delete, path: `/new-${changes}` })
        server.create(`/new-${changes}`)
      }
      server.execute({
        type: OpCode.setAcl,
        path: `/new-${changes}`,
        acl: [{ perms: changes % 31, scheme: 'world', id: 'anyone' }],
        version: 1,
      })
      await new Promise(resolve => setImmediate(resolve))
    }
    expect(changes).toBeGreaterThan(5)
    await server.commit.drain()
    expect(await server.reread()).toEqual(describeState(server.state))
  },
)

test('digest - is taken from the snapshot at a start, and stays correct after changes', async () => {
  const server = await ScriptedServer.start()
  for (let i = 0; i < 5; i++) server.create(`/znode-${i}`)
  await server.commit.drain()
  await server.snapshot()
  const again = await ScriptedServer.start(server.disk)
  const { tree } = again.state
  expect(tree.get('/znode-0')!.digest).toBeUndefined()
  again.create('/znode-0/below')
  again.execute({ type: OpCode.setData, path: '/znode-1', data: Buffer.from('other'), version: 1 })
  again.execute({ type: OpCode.setAcl, path: '/znode-2', acl: [], version: 1 })
  again.execute({ type: OpCode.delete, path: '/znode-3' })
  const { value } = tree.digest
  tree.countDigest()
  expect(value).toBe(tree.digest.value)
})

test.each(FORMS)(
  'snapshot - a damaged snapshot is skipped for the previous one (%s)',
  { tags: ['ci'] },
  async form => {
    const server = await ScriptedServer.start()
    server.create('/a')
    await server.commit.drain()
    await server.snapshot()
    server.create('/b')
    await server.commit.drain()
    await server.snapshot(form)
    const path = server.folder.snapshotPath(2, form)
    const bytes = Buffer.from(server.disk.bytes(path))
    for (let at = 0; at < bytes.length; at++) {
      const damaged = Buffer.from(bytes)
      damaged[at]! ^= 0x41
      server.disk.put(path, damaged)
      expect(await server.reread(), `damaged at ${at}`).toEqual(describeState(server.state))
    }
    for (let length = 0; length < bytes.length; length++) {
      server.disk.put(path, bytes.subarray(0, length))
      expect(await server.reread(), `cut at ${length}`).toEqual(describeState(server.state))
    }
  },
)

test.each(FORMS)(
  'snapshot - a snapshot larger than the read window can be read back (%s)',
  { tags: ['ci'] },
  async form => {
    const server = await ScriptedServer.start()
    server.create('/large', 'x'.repeat(5 << 20))
    for (let i = 0; i < 5_000; i++) server.create(`/znode-${i}`, 'x'.repeat(900 + (i % 100)))
    await server.commit.drain()
    await server.snapshot(form)
    await server.disk.remove('data/version-2/log.1')
    expect(await server.reread()).toEqual(describeState(server.state))
  },
)

test('snapshot - a recovery reads only the logs after the snapshot', async () => {
  const server = await ScriptedServer.start()
  for (const path of ['/a', '/b']) {
    server.create(path)
    await server.commit.drain()
    await server.commit.roll()
    await server.snapshot()
  }
  server.create('/c')
  await server.commit.drain()
  const opened: string[] = []
  server.disk.onOperation = operation => {
    if (operation.startsWith('open ')) opened.push(operation.slice(operation.lastIndexOf('/') + 1))
  }
  expect(await server.reread()).toEqual(describeState(server.state))
  expect([...new Set(opened)]).toEqual(['snapshot.2', 'log.3'])
})

test('snapshot - of two with the same zxid, the uncompressed one is preferred unless it is damaged', async () => {
  const server = await ScriptedServer.start()
  server.create('/a')
  await server.commit.drain()
  for (const form of ['snappy', 'none', 'gz'] as const) await server.snapshot(form)
  const snapshots = await server.folder.snapshots()
  expect(snapshots.map(({ name }) => name).slice(1)).toEqual([
    'snapshot.1.snappy',
    'snapshot.1.gz',
    'snapshot.1',
  ])
  for (const { path } of snapshots.toReversed()) {
    expect(await server.reread()).toEqual(describeState(server.state))
    server.disk.put(path, Buffer.from('damaged'))
  }
})

const whole = new Map<string, Buffer>()

beforeAll(async () => {
  const server = await ScriptedServer.start()
  for (let i = 0; i < 20; i++) server.create(`/znode-${i}`, 'x'.repeat(i * 10))
  await server.commit.drain()
  for (const form of FORMS) {
    await server.snapshot(form)
    whole.set(form, Buffer.from(server.disk.bytes(server.folder.snapshotPath(20, form))))
  }
})

test.each(FORMS)(
  'snapshot - any damaged file is read or reported as corrupt (%s)',
  { tags: ['ci'] },
  async form => {
    const bytes = whole.get(form)!
    const byte = fc.integer({ min: 0, max: bytes.length - 1 })
    const changed = fc.array(fc.tuple(byte, fc.nat(0xff)), { minLength: 1, maxLength: 8 }).map(changes => {
      const copy = Buffer.from(bytes)
      for (const [at, value] of changes) copy[at] = value
      return copy
    })
    const begun = fc
      .tuple(byte, fc.uint8Array({ maxLength: 200 }))
      .map(([length, rest]) => Buffer.concat([bytes.subarray(0, length), rest]))
    await fc.assert(
      fc.asyncProperty(fc.oneof(changed, begun, fc.uint8Array({ maxLength: 200 })), async damaged => {
        const disk = new SimulatedDisk()
        const path = new DataFolder(disk, 'data').snapshotPath(20, form)
        disk.put(path, damaged)
        const reading = readSnapshot(disk, { name: path, path, zxid: 20 }, new ServerState(TICK_MS))
        const error: unknown = await reading.then(
          () => undefined,
          (failure: unknown) => failure,
        )
        if (error !== undefined) expect(error).toBeInstanceOf(CorruptDataError)
      }),
      { numRuns: 400 },
    )
  },
)

/** Takes snapshots like the server. */
function snapshotsOf(server: ScriptedServer, keep: number, every: number = Infinity): Snapshots {
  return new Snapshots(server.folder, server.state, server.commit, {
    every,
    maxLogBytes: Infinity,
    keep,
    form: 'none',
    since: 0,
    logger: silentLogger,
    clock: nodePlatform.clock,
    time: new LatencyStats(),
  })
}

/** A disk whose logs are slower than its snapshots. */
class SlowLogDisk extends SimulatedDisk {
  override async open(...args: Parameters<SimulatedDisk['open']>): Promise<DiskFile> {
    const file = await super.open(...args)
    if (!args[0].endsWith('.log')) return file
    return {
      ...file,
      sync: async () => {
        for (let turn = 0; turn < 30; turn++) await this.freeBytes()
        await file.sync()
      },
    }
  }
}

test(
  'snapshot - gets its final name only after the log contains all of its transactions',
  { tags: ['ci'] },
  async () => {
    const server = await ScriptedServer.start(new SlowLogDisk())
    for (let i = 0; i < 600; i++) server.create(`/old-${i}`, 'x'.repeat(1_000))
    const loggedWhenNamed: number[] = []
    server.disk.onOperation = operation => {
      if (operation.startsWith('rename data/version-2/tmp.snapshot')) {
        loggedWhenNamed.push(server.acknowledgedZxid)
      }
    }
    const taken = await whileChanging(server, new Map(), () => snapshotsOf(server, 3).takeExact())
    const { lastZxid } = await readSnapshot(server.disk, taken, new ServerState(TICK_MS))
    expect(loggedWhenNamed[0]).toBeGreaterThanOrEqual(lastZxid)
  },
)

test('snapshot - refers only to access lists that it contains, as Apache ZooKeeper requires', async () => {
  const server = await ScriptedServer.start()
  for (let i = 0; i < 600; i++) server.create(`/old-${i}`, 'x'.repeat(1_000))
  const acl = [{ perms: 5, scheme: 'world', id: 'anyone' }]
  server.disk.onOperation = operation => {
    // By now the access lists are written, but the last znode is not.
    if (operation !== 'write data/version-2/tmp.snapshot.258') return
    server.disk.onOperation = () => {}
    server.execute({ type: OpCode.setAcl, path: '/old-599', acl, version: 1 })
  }
  const written = await server.snapshot()
  expect(server.state.tree.get('/old-599')!.acl.acl).toBe(acl)
  const state = new ServerState(TICK_MS)
  await readSnapshot(server.disk, written, state)
  state.tree.get('/old-599')
  expect(state.tree.acls.isComplete).toBe(true)
})

test('restore - a snapshot of a changing tree is refused without its log', async () => {
  const server = await ScriptedServer.start()
  for (let i = 0; i < 600; i++) server.create(`/old-${i}`, 'x'.repeat(1_000))
  const { path, isExact } = await whileChanging(server, new Map(), () => server.snapshot())
  expect(isExact).toBe(false)
  const received = receiveSnapshot(server.folder, Readable.from([server.disk.bytes(path)]), TICK_MS)
  await expect(received).rejects.toThrow(UsageError)
})

test('snapshot - is taken once every snapCount transactions', async () => {
  const server = await ScriptedServer.start()
  const snapshots = snapshotsOf(server, 100, 20)
  for (let i = 0; i < 70; i++) {
    server.create(`/znode-${i}`)
    snapshots.onTransaction()
    await server.commit.drain()
    // The next snapshot begins only after the previous one has ended.
    if (i % 20 === 19) await snapshots.end()
  }
  const zxids = (await server.folder.snapshots()).map(({ zxid }) => zxid)
  expect(zxids).toEqual([0, 20, 40, 60])
})

test('snapshot - ephemeral znodes without a session do not outlive a recovery', async () => {
  const server = await ScriptedServer.start()
  const txn = { path: '/orphan', data: null, acl: OPEN_ACL, parentCversion: 1 }
  server.execute({ type: OpCode.create, ...txn, ephemeral: true })
  await server.commit.drain()
  const { state } = await recover(server.folder, TICK_MS, silentLogger)
  expect(state.tree.get('/orphan')).toBeUndefined()
})

test('snapshot - a snapshot that is being read stays until it is released', async () => {
  const server = await ScriptedServer.start()
  const snapshots = snapshotsOf(server, 1)
  const names = async (): Promise<string[]> => (await server.folder.snapshots()).map(({ name }) => name)
  const takeNext = async (): Promise<HeldSnapshot> => {
    server.create(`/znode-${server.state.lastZxid}`)
    const taken = await snapshots.takeExact()
    taken.release()
    return taken
  }
  const held = await snapshots.takeExact()
  await takeNext()
  const { name } = await takeNext()
  await snapshots.end()
  expect(await names()).toEqual([held.name, name])
  held.release()
  await takeNext()
  await snapshots.end()
  expect(await names()).not.toContain(held.name)
})

test(
  'snapshot - an exact snapshot needs no log, even if the tree changes meanwhile',
  { tags: ['ci'] },
  async () => {
    const server = await ScriptedServer.start()
    for (let i = 0; i < 600; i++) server.create(`/old-${i}`, 'x'.repeat(1_000))
    const states = new Map<number, string[]>()
    const snapshots = snapshotsOf(server, 3)
    const [first, second] = await Promise.all([
      whileChanging(server, states, () => snapshots.takeExact()),
      snapshots.takeExact(),
    ])
    for (const file of [first, second]) {
      const state = new ServerState(TICK_MS)
      expect(await readSnapshot(server.disk, file, state)).toMatchObject({
        lastZxid: file.zxid,
        isExact: true,
      })
      expect(describeState(state)).toEqual(states.get(file.zxid))
    }
    expect(first.zxid).not.toBe(600)
  },
)

/** Changes existing znodes and their access lists until the action has finished. */
async function whileChanging<T>(
  server: ScriptedServer,
  states: Map<number, string[]>,
  action: () => Promise<T>,
): Promise<T> {
  let done = false
  const result = action().finally(() => (done = true))
  for (let changes = 0; !done; changes++) {
    server.execute({
      type: OpCode.setAcl,
      path: `/old-${(changes * 7) % 600}`,
      acl: [{ perms: 1 + (changes % 31), scheme: 'world', id: 'anyone' }],
      version: 1 + changes,
    })
    states.set(server.state.lastZxid, describeState(server.state))
    await new Promise(resolve => setImmediate(resolve))
  }
  return result
}
