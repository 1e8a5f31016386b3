// Increments the counters of `examples/counters` among seeded faults, and checks the history of each key.

import { FaultProxy, eventually, seededRandom, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { installExample } from '../../bench/support/examples.ts'
import { startHubProcess } from '../../bench/support/hub-process.ts'
import { root } from '../docs/examples.ts'
import { seeds } from '../support/seeds.ts'

const OPTIONS = { tags: ['postgres', 'pg'], timeout: 900_000 }
const PATIENCE = { timeoutMs: 120_000, everyMs: 100 }
const FOLDER = '/service-shards/counters'
const EVEN_SHARE = Math.floor(256 / 3)
const KEYS = Array.from({ length: 24 }, (_, index) => `key-${index}`)
const FAULTS = ['kill', 'freeze', 'partition', 'hubCrash', 'stop'] as const
/** Each key gets an increment at this interval, even if the last one still waits. */
const CALL_INTERVAL_MS = 300

type Fault = (typeof FAULTS)[number]
type Result = number | 'unknown' | 'not-applied'

interface Increment {
  readonly key: string
  /** Both count the events of the history. */
  readonly sentAt: number
  endedAt?: number
  result?: Result
}

/** Each acknowledged increment returns the new count, so the counts order the history. */
function violationsIn(history: readonly Increment[], stored: ReadonlyMap<string, number>): string[] {
  return KEYS.flatMap(key => {
    const calls = history.filter(call => call.key === key && call.result !== 'not-applied')
    const acknowledged = calls
      .filter(({ result }) => result !== 'unknown')
      .sort((a, b) => Number(a.result) - Number(b.result))
    const violations: string[] = []
    let latestStart = -1
    for (const [index, { result, sentAt, endedAt }] of acknowledged.entries()) {
      if (result === acknowledged[index - 1]?.result)
        violations.push(`${key} has lost an increment: two returned ${result}`)
      else if (endedAt! < latestStart)
        violations.push(`${key} has lost an increment: it fell below ${result}`)
      if (Number(result) > calls.filter(call => call.sentAt < endedAt!).length)
        violations.push(`${key} has applied an increment twice: it reached ${result} too early`)
      latestStart = Math.max(latestStart, sentAt)
    }
    const count = stored.get(key) ?? 0
    if (count < Number(acknowledged.at(-1)?.result ?? 0))
      violations.push(`${key} has lost an increment: it ends at ${count}`)
    if (count > calls.length) violations.push(`${key} has applied an increment twice: it ends at ${count}`)
    return violations
  })
}

async function runFaults(seed: number, faults: readonly Fault[], rewrite?: (code: string) => string) {
  const random = seededRandom(seed)
  await using counters = await installExample('counters', rewrite)
  await using hub = await startHubProcess([], root)
  await using cluster = await connectCluster({ connect: hub.connectString })
  const portOf = (url: string): string => /127\.0\.0\.1:(\d+)/.exec(url)![1]!
  const urls = [hub.connectString, counters.postgres.url]
  /** A replica reaches the hub and the database through its own proxies. Callers reach it directly. */
  const startReplica = async () => {
    const links = await Promise.all(
      urls.map(url => FaultProxy.start({ host: '127.0.0.1', port: Number(portOf(url)) })),
    )
    const [CONCLAVE_CONNECT, DATABASE_URL] = urls.map((url, index) =>
      url.replace(`127.0.0.1:${portOf(url)}`, links[index]!.connectString),
    )
    const env = { CONCLAVE_CONNECT, DATABASE_URL, CONCLAVE_SESSION_TIMEOUT: '4s' }
    const child = new TestProcess(process.execPath, ['app.js'], { cwd: counters.folder, env })
    return { child, links, end: () => child.kill().then(() => Promise.all(links.map(link => link.close()))) }
  }
  const replicas = await Promise.all([0, 1, 2].map(startReplica))
  const owners = async (): Promise<string[]> => JSON.parse(String((await cluster.zk.getData(FOLDER)).data))
  const owns = async ({ pid }: TestProcess, shards = 1) =>
    (await owners()).filter(owner => owner.includes(`:${pid}-`)).length >= shards

  const history: Increment[] = []
  const pending: Promise<void>[] = []
  let [events, isOver] = [0, false]
  const service = cluster.service('counters')
  const resultOf = async (response: Response): Promise<Result> => {
    const text = await response.text()
    if (response.ok) return Number(text)
    return response.headers.has('conclave-not-leader') ? 'not-applied' : 'unknown'
  }
  const routed = (key: string): Promise<Result> =>
    service
      .fetchOwner(key, `/own/${key}`, { method: 'POST', timeoutMs: 60_000 })
      .then(resultOf)
      .catch(error => (error.outcome === 'not-applied' ? 'not-applied' : 'unknown'))
  /** `fetchOwner` gives up at the failover. Only a plain request gets the late answer of a former owner. */
  const direct = async (key: string): Promise<Result> => {
    const owner = await service.findOwner(key).catch(() => undefined)
    if (owner === undefined) return 'not-applied'
    return fetch(`${owner.origin}/own/${key}`, { method: 'POST' })
      .then(resultOf)
      .catch(error => (error.cause?.code === 'ECONNREFUSED' ? 'not-applied' : 'unknown'))
  }
  const increment = async (key: string, send: typeof routed): Promise<void> => {
    const call: Increment = { key, sentAt: events++ }
    history.push(call)
    call.result = await send(key)
    call.endedAt = events++
  }
  const keepCalling = async (key: string): Promise<void> => {
    for (let round = 0; !isOver; round++) {
      pending.push(increment(key, round % 2 === 0 ? routed : direct))
      await new Promise(resolve => AbortSignal.timeout(CALL_INTERVAL_MS).addEventListener('abort', resolve))
    }
  }
  const untilAllServe = (): Promise<unknown> => {
    const since = events
    const isServed = (key: string) =>
      history.some(call => call.key === key && call.sentAt >= since && typeof call.result === 'number')
    return eventually(() => KEYS.every(isServed), { ...PATIENCE, what: 'an increment of each key' })
  }
  // Calls pile up once the owners decline them.
  const untilLeasesEnd = (): Promise<unknown> =>
    eventually(() => history.filter(({ result }) => result === undefined).length > 4 * KEYS.length, PATIENCE)
  const untilReplaced = async (child: TestProcess): Promise<void> => {
    await eventually(async () => !(await owns(child)), PATIENCE)
    await untilAllServe()
  }
  const untilAllOwn = (shards = 1): Promise<unknown> =>
    eventually(
      async () => (await Promise.all(replicas.map(({ child }) => owns(child, shards)))).every(Boolean),
      PATIENCE,
    )

  try {
    // A replica that is still receiving its shards may own none of the keys, and its fault would then test nothing.
    await untilAllOwn(EVEN_SHARE)
    const callers = KEYS.map(keepCalling)
    for (const fault of faults) {
      await untilAllServe()
      const index = Math.floor(random.float() * replicas.length)
      const { child, links, end } = replicas[index]!
      if (fault === 'hubCrash')
        await hub.restart(() => (random.float() < 0.5 ? untilLeasesEnd() : Promise.resolve()))
      else if (fault === 'kill' || fault === 'stop') {
        if (fault === 'stop') expect(await child.terminate(60_000), child.stderr).toMatchObject({ code: 0 })
        await end()
        replicas[index] = await startReplica()
      } else {
        if (fault === 'freeze') child.signal('SIGSTOP')
        else for (const link of links) link.hold('toServer', 'toClient')
        await untilReplaced(child)
        child.signal('SIGCONT')
        for (const link of links) link.heal()
      }
      await untilAllOwn()
    }
    await untilAllServe()
    isOver = true
    await Promise.all(callers)
    await Promise.all(pending)
  } finally {
    isOver = true
    await Promise.all(replicas.map(({ end }) => end()))
  }
  const { rows } = await counters.database.query<{ key: string; count: number }>(
    'SELECT key, count FROM counters',
  )
  return violationsIn(history, new Map(rows.map(({ key, count }) => [key, count])))
}

test.for(seeds(1))(
  'counters - no increment is lost or applied twice among faults (seed %i)',
  OPTIONS,
  async seed => {
    const random = seededRandom(seed)
    const shuffled = FAULTS.map(fault => ({ fault, rank: random.float() })).sort((a, b) => a.rank - b.rank)
    expect(
      await runFaults(
        seed,
        shuffled.map(({ fault }) => fault),
      ),
    ).toEqual([])
  },
)

test(
  'counters - the check finds lost increments if the example ignores its fencing token',
  OPTIONS,
  async () => {
    const withoutFence = (code: string): string => {
      expect(code).toContain('AND token = $2')
      return code.replace('AND token = $2', 'AND $2::numeric > 0')
    }
    expect(await runFaults(1, ['partition'], withoutFence)).toContainEqual(
      expect.stringContaining('has lost an increment'),
    )
  },
)

test('counters - the check finds an increment that was applied twice', { tags: ['ci'] }, () => {
  const history: Increment[] = [{ key: KEYS[0]!, sentAt: 0, endedAt: 1, result: 2 }]
  expect(violationsIn(history, new Map([[KEYS[0]!, 2]]))).toEqual([
    expect.stringContaining('twice'),
    expect.stringContaining('twice'),
  ])
})
