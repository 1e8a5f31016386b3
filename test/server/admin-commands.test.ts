// @module-tag apache-zookeeper

import { create, exists, OPEN_ACL } from '@conclave/protocol'
import { EmbeddedServer } from '@conclave/server'
import { ApacheZooKeeper, freePort, fourLetterWord, RawSession, temporaryFolder } from '@conclave/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Endpoint } from '@conclave/core'

/** Fields of Apache's answers that describe Java or buffers that the embedded server does not have. */
const NOT_HERE: ReadonlySet<string> = new Set(['provider_null', 'interest_ops', 'timestamp'])

const COMMANDS = [
  ...[
    'configuration',
    'conf',
    'connections',
    'dirs',
    'dump',
    'hash',
    'get_trace_mask',
    'is_read_only',
    'last_snapshot',
  ],
  ...[
    'leader',
    'observers',
    'ruok',
    'server_stats',
    'srvr',
    'stats',
    'stat_reset',
    'voting_view',
    'watch_summary',
  ],
  ...['watches', 'watches_by_path', 'zabstate', 'connection_stat_reset', 'nosuch'],
]

/** A `RawSession` sends no pings, so its timeout must outlast all tests. */
const SESSION_TIMEOUT_MS = 600_000

interface Side {
  readonly endpoint: Endpoint
  readonly adminPort: number
}

const folder = temporaryFolder()
const cleanUps: (() => Promise<void>)[] = []
let apache: Side
let embedded: Side

beforeAll(async () => {
  const adminPort = await freePort()
  const settings = {
    'admin.enableServer': 'true',
    'admin.serverPort': adminPort,
    'admin.serverAddress': '127.0.0.1',
  }
  const theirs = await ApacheZooKeeper.start({ settings, tickTimeMs: SESSION_TIMEOUT_MS / 20 })
  const ours = await EmbeddedServer.start({
    dataDir: folder.path,
    port: 0,
    tickTimeMs: SESSION_TIMEOUT_MS / 20,
    fourLetterWords: ['*'],
    admin: { port: 0 },
  })
  cleanUps.push(
    () => theirs.close(),
    () => ours.close(),
  )
  apache = { endpoint: theirs.endpoint, adminPort }
  embedded = { endpoint: ours.endpoint, adminPort: ours.adminEndpoint!.port }
  for (const { endpoint } of [apache, embedded]) {
    const session = await RawSession.connect(endpoint, { timeoutMs: SESSION_TIMEOUT_MS })
    cleanUps.unshift(() => session.close())
    await session.call(create, { path: '/e', data: Buffer.from('x'), acl: OPEN_ACL, flags: 1 })
    await session.call(exists, { path: '/e', watch: true })
  }
}, 90_000)

afterAll(async () => {
  for (const cleanUp of cleanUps) await cleanUp()
  await folder.remove()
})

async function ask({ adminPort }: Side, name: string, method = 'GET'): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${adminPort}/commands/${name}`, { method })
  return response.json()
}

/**
 * In Apache's server, the list of a tick stays until its end, even after a request has moved its last session
 * to another tick.
 */
function isLeftTick(name: string, field: unknown): boolean {
  return isNumber(name) && Array.isArray(field) && field.length === 0
}

function isNumber(name: string): boolean {
  return /^-?\d+$/.test(name)
}

/** Returns the names and types of the fields. Ids and times as names are replaced. */
function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(shapeOf)
  if (typeof value !== 'object' || value === null) return value === null ? 'null' : typeof value
  return Object.entries(value)
    .filter(([name, field]) => !NOT_HERE.has(name) && !isLeftTick(name, field))
    .map(([name, field]) => [isNumber(name) ? 'number' : name, shapeOf(field)])
    .sort((a, b) => (String(a[0]) < String(b[0]) ? -1 : 1))
}

test.each(COMMANDS)('admin commands - %s has the fields of Apache ZooKeeper', async name => {
  // Apache's server allows resetting by GET, and so by a link.
  const method = name.endsWith('_reset') ? 'POST' : 'GET'
  const [theirs, ours] = [await ask(apache, name), await ask(embedded, name, method)]
  const more = name.startsWith('conf') ? [['secure_client_port', 'number']] : []
  expect(shapeOf(ours)).toEqual([...(shapeOf(theirs) as unknown[][]), ...more].sort(byName))
})

function byName(a: unknown[], b: unknown[]): number {
  return String(a[0]) < String(b[0]) ? -1 : 1
}

test("admin commands - all metrics of mntr except two have Apache ZooKeeper's names", async () => {
  const namesIn = (text: string): string[] => [...text.matchAll(/^zk_(\w+)\t/gm)].map(([, name]) => name!)
  const theirs = new Set(namesIn(await fourLetterWord(apache.endpoint, 'mntr')))
  const ours = namesIn(await fourLetterWord(embedded.endpoint, 'mntr'))
  // Apache's server reports the second value only on the page `server_stats`.
  expect(ours.filter(name => !theirs.has(name))).toEqual([
    'connected_sessions',
    'fsync_threshold_exceed_count',
  ])
})
