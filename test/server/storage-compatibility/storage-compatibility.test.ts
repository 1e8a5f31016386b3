// @module-tag apache-zookeeper

import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { cp, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Endpoint } from '@conclave/core'
import {
  ApacheZooKeeper,
  EmbeddedServerProcess,
  findZooKeeper,
  fourLetterWord,
  RawSession,
  temporaryFolder,
} from '@conclave/testing'
import {
  auth,
  closeSession,
  create,
  CREATOR_ALL_ACL,
  ErrorCode,
  multi,
  OPEN_ACL,
  type MultiOp,
} from '@conclave/protocol'
import { describe, expect, test } from 'vitest'
import { RandomOperations } from '../differential/random-operations.ts'
import { compareTrees } from './compare-trees.ts'
import { populate, SESSION_TIMEOUT_MS } from './population.ts'

/** This user can read everything. */
const SUPER_USER = 'super:secret'
const SUPER_DIGEST = `super:${createHash('sha1').update(SUPER_USER).digest('base64')}`
const EMBEDDED = {
  settings: { '4lw.commands.whitelist': '*', 'DigestAuthenticationProvider.superDigest': SUPER_DIGEST },
}
/** Clients of this server can continue with Apache ZooKeeper. */
const LEAVING = { settings: { ...EMBEDDED.settings, 'conclave.apachePasswords': 'true' } }
const SUPER_PROPERTY = { 'zookeeper.DigestAuthenticationProvider.superDigest': SUPER_DIGEST }
/** Enough memory for a million znodes. */
const HEAP = '-Xmx3g'
const APACHE = { systemProperties: SUPER_PROPERTY, javaOptions: [HEAP] }
/** The tools run for less than a second, so only the fast compiler pays off. */
const TOOL_OPTIONS = [HEAP, '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto']

const OPERATIONS = 1_200
const SESSIONS = 3

/** `npm run test:stress -- scale` sets these numbers. */
const ZNODES = Number(process.env['CONCLAVE_ZNODES'] ?? 2_000)
const SCALE_SESSIONS = Number(process.env['CONCLAVE_SESSIONS'] ?? 70)

interface Server extends AsyncDisposable {
  readonly endpoint: Endpoint
  readonly dataDir: string
  kill(): Promise<void>
  restart(): Promise<void>
}

/** Sends writes of every kind from several sessions, which stay open. */
async function fill(server: Server, seed: number): Promise<RawSession[]> {
  const sessions: RawSession[] = []
  for (let i = 0; i < SESSIONS; i++) {
    sessions.push(await RawSession.connect(server.endpoint, { timeoutMs: 40_000 }))
  }
  const operations = new RandomOperations(seed, SESSIONS)
  for (let i = 0; i < OPERATIONS; i++) {
    const { session, operation, request } = operations.next()
    await sessions[session]!.call(operation, request)
  }
  return sessions
}

/** Returns the digests of the tree, which a server records after every 128 transactions. */
async function digestsOf({ endpoint }: Server): Promise<readonly string[]> {
  return (await fourLetterWord(endpoint, 'hash')).split('\n').slice(0, -1)
}

/**
 * Kills a server with connected clients, starts the other kind on a copy of its data folder, and compares
 * both. Resolves to the number of znodes.
 */
async function compareAfterMove(
  from: Server,
  sessions: readonly RawSession[],
  startOn: (dataDir: string) => Promise<Server>,
): Promise<number> {
  const digests = await digestsOf(from)
  expect(digests.length).toBeGreaterThan(0)
  await from.kill()
  await using folder = temporaryFolder()
  const copy = join(folder.path, 'data')
  await cp(join(from.dataDir, 'version-2'), join(copy, 'version-2'), { recursive: true })
  await using to = await startOn(copy)
  await from.restart()
  // The new server only has digests of transactions that it has replayed.
  expect(digests).toEqual(expect.arrayContaining([...(await digestsOf(to))]))
  const znodes = await compareTrees([from.endpoint, to.endpoint], SUPER_USER)
  for (const { granted } of sessions) {
    const { sessionId, password } = granted
    await using moved = await RawSession.connect(to.endpoint, { sessionId, password, timeoutMs: 40_000 })
    expect(moved.sessionId).toBe(sessionId)
  }
  return znodes
}

type Settings = Readonly<Record<string, string | number>>

/** Starts Apache ZooKeeper on a folder, and checks that all digests in the log were right. */
async function startApache(dataDir: string, settings: Settings = {}): Promise<Server> {
  const apache = await ApacheZooKeeper.start({ dataDir, settings, ...APACHE })
  expect(await fourLetterWord(apache.endpoint, 'mntr')).toMatch(/^zk_digest_mismatches_count\t0$/m)
  return apache
}

function startEmbedded(dataDir: string, settings: Settings = {}): Promise<Server> {
  return EmbeddedServerProcess.start({ dataDir, settings: { ...EMBEDDED.settings, ...settings } })
}

/** Reads all files of a folder with Apache's own tools. */
async function readWithTools(dataDir: string): Promise<void> {
  const { java, classPath } = findZooKeeper()!
  const folder = join(dataDir, 'version-2')
  const server = 'org.apache.zookeeper.server'
  for (const name of await readdir(folder)) {
    if (name.startsWith('tmp.')) continue
    const isLog = name.startsWith('log.')
    const tool = isLog ? `${server}.persistence.TxnLogToolkit` : `${server}.SnapshotFormatter`
    const child = spawn(java, [...TOOL_OPTIONS, '-cp', classPath, tool, join(folder, name)], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const ended = once(child, 'close')
    let isWhole = false
    for await (const line of createInterface(child.stdout)) {
      if (/CRC|corrupt/i.test(line)) expect.fail(`${tool} says of ${name}: ${line}`)
      isWhole ||= isLog ? /^EOF reached after \d+ txns/.test(line) : line.startsWith('ZNode Details')
    }
    expect([name, await ended, isWhole]).toEqual([name, [0, null], true])
  }
}

test('storage - Apache ZooKeeper reads the largest transactions that the embedded server writes', async () => {
  await using embedded = await EmbeddedServerProcess.start(EMBEDDED)
  await using session = await RawSession.connect(embedded.endpoint)
  const call = { data: null, acl: OPEN_ACL, flags: 0 }
  const name = 'x'.repeat(4_000)
  await session.call(auth, { type: 0, scheme: 'digest', auth: Buffer.from(`${name}:password`) })
  const ops = (count: number): MultiOp[] =>
    Array.from({ length: count }, (_, i) => ({ op: 'create', ...call, path: `/${i}`, acl: CREATOR_ALL_ACL }))
  expect((await session.call(multi, { ops: ops(520) })).errorCode).toBe(ErrorCode.badArguments)
  expect((await session.call(multi, { ops: ops(510) })).errorCode).toBe(0)
  // When the session ends, the server deletes znodes whose paths have 3 MB.
  const paths = Array.from({ length: 750 }, (_, i) => `/${'x'.repeat(4_000)}-${i}`)
  await Promise.all(paths.map(path => session.call(create, { ...call, path, flags: 1 })))
  await session.call(closeSession, undefined)
  expect(await compareAfterMove(embedded, [], startApache)).toBeLessThan(550)
})

describe(
  `storage - ${ZNODES} znodes and ${SCALE_SESSIONS} sessions`,
  { timeout: 300_000 + ZNODES * 2 },
  () => {
    const settings = { maxClientCnxns: 0, snapCount: 100_000, maxSessionTimeout: SESSION_TIMEOUT_MS }

    test("Apache ZooKeeper serves what the embedded server wrote, and Apache's tools read it", async () => {
      await using embedded = await EmbeddedServerProcess.start({
        settings: { ...LEAVING.settings, ...settings },
      })
      const sessions = await populate(embedded.endpoint, ZNODES, SCALE_SESSIONS)
      const startOther = async (dataDir: string): Promise<Server> => {
        await readWithTools(dataDir)
        return startApache(dataDir, settings)
      }
      expect(await compareAfterMove(embedded, sessions, startOther)).toBeGreaterThan(ZNODES * 0.9)
    })

    test('the embedded server serves what Apache ZooKeeper wrote', async () => {
      await using apache = await ApacheZooKeeper.start({ ...APACHE, settings })
      const sessions = await populate(apache.endpoint, ZNODES, SCALE_SESSIONS)
      const startOther = (dataDir: string): Promise<Server> => startEmbedded(dataDir, settings)
      expect(await compareAfterMove(apache, sessions, startOther)).toBeGreaterThan(ZNODES * 0.9)
    })
  },
)

/** Large enough for a long log after the last snapshot. */
const SNAP_COUNT = 500

async function expectSnapshots(dataDir: string, name: RegExp): Promise<void> {
  const names = await readdir(join(dataDir, 'version-2'))
  expect(names.filter(each => name.test(each)).length).toBeGreaterThan(1)
}

test.each([
  ['none', /^snapshot\.[0-9a-f]+$/],
  ['gz', /^snapshot\..*\.gz$/],
  ['snappy', /^snapshot\..*\.snappy$/],
] as const)(
  "storage - Apache ZooKeeper serves snapshots with compression %s that were taken under load, and Apache's tools read all",
  async (form, name) => {
    await using embedded = await EmbeddedServerProcess.start({
      snapCount: SNAP_COUNT,
      snapshotCompression: form,
      ...LEAVING,
    })
    const sessions = await fill(embedded, 23)
    const startOther = async (dataDir: string): Promise<Server> => {
      await expectSnapshots(dataDir, name)
      await readWithTools(dataDir)
      return startApache(dataDir)
    }
    expect(await compareAfterMove(embedded, sessions, startOther)).toBeGreaterThan(20)
  },
)

test('storage - the embedded server serves a snapshot that Apache ZooKeeper took under load', async () => {
  await using apache = await ApacheZooKeeper.start({ ...APACHE, settings: { snapCount: SNAP_COUNT } })
  const sessions = await fill(apache, 25)
  const startOther = async (dataDir: string): Promise<Server> => {
    await expectSnapshots(dataDir, /^snapshot\.[0-9a-f]+$/)
    return startEmbedded(dataDir)
  }
  expect(await compareAfterMove(apache, sessions, startOther)).toBeGreaterThan(20)
})
