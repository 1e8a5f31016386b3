// Faults of a service on three hosts behind HAProxy, under steady traffic. All intervals and thresholds are the defaults.
// @module-tag root
// @module-tag haproxy

import { eventually } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { APP_HOSTS, failuresIn, Fleet, PATIENCE, type Traffic } from './support/fleet.ts'

const FLAGS = ['--check', 'http://127.0.0.1:$PORT/health', '--fail-open']
const SLOW = { timeout: 420_000 }
/** Requests per second on each path. The tests measure their time in answers. */
const RATE = 20
const MINUTE = 60 * RATE
const ALL_ROUTES = { '/plain': RATE, '/data': RATE, '/peer-data': RATE, '/leader': RATE }

let fleet: Fleet
let replicas: string[]
let traffic: Traffic | undefined

beforeAll(async () => {
  fleet = new Fleet()
  await fleet.install()
  for (const host of APP_HOSTS) fleet.startAgent(host, FLAGS)
}, 900_000)
afterAll(() => fleet[Symbol.asyncDispose](), 120_000)

beforeEach(async ({ onTestFailed }) => {
  onTestFailed(() => void process.stderr.write(fleet.logs))
  replicas = await fleet.untilServing()
}, SLOW.timeout)
afterEach(async () => {
  fleet.repair()
  await traffic?.stop()
}, SLOW.timeout)

const hostOf = (replica: string): string => replica.split(':')[0]!
const follower = (): string => replicas.find(replica => replica !== fleet.leaders.at(-1))!

test.each([
  ['a follower', follower, 0],
  ['the leader', () => fleet.leaders.at(-1)!, 1],
])(
  'replica health - %s without its database gets no traffic after its second check',
  SLOW,
  async (_, choose, moves) => {
    const [victim, terms] = [choose(), fleet.leaders.length]
    traffic = fleet.traffic(ALL_ROUTES)
    await traffic.next(RATE, '/plain')
    fleet.inject('database', victim)
    // This covers the three failed checks, and the replacement.
    await traffic.next(MINUTE / 2, '/plain')
    const answers = await traffic.stop()
    const served = fleet.journal('servedWithoutDatabase').filter(({ replica }) => replica === victim)
    const late = served.filter(({ failedChecks }) => failedChecks! >= 2)
    expect([...new Set(late.map(({ path }) => path))]).toEqual([])
    expect(failuresIn(answers.filter(({ body }) => body !== victim))).toEqual({})
    expect(await fleet.untilServing()).not.toContain(victim)
    expect(fleet.leaders.slice(terms)).toHaveLength(moves)
  },
)

test(
  'replica health - a minute without any database spares the other routes, and shows as a problem',
  SLOW,
  async () => {
    const terms = fleet.leaders.length
    traffic = fleet.traffic({ ...ALL_ROUTES, '/peer-plain': RATE })
    await traffic.next(RATE, '/plain')
    fleet.inject('database')
    await traffic.next(MINUTE, '/plain')
    expect(JSON.parse(await fleet.operate('status', '--json')).programs[0].problem).toEqual(
      expect.any(String),
    )
    expect(fleet.leaders.slice(terms)).toEqual([])
    fleet.repair()
    await fleet.untilServing()
    const answers = await traffic.stop()
    expect(failuresIn(answers.filter(({ path }) => path.endsWith('plain')))).toEqual({})
    expect(fleet.leaders.length - terms).toBeLessThanOrEqual(1)
  },
)

test(
  'replica health - a replica that answers 500 at once gets at most a quarter of the requests of its host',
  SLOW,
  async () => {
    const victim = follower()
    fleet.inject('bug', victim)
    traffic = fleet.traffic({ '/plain': 4 * RATE })
    const answers = await traffic.next(MINUTE / 2, '/plain')
    const ofHost = answers.filter(({ body }) => hostOf(body) === hostOf(victim))
    const failed = answers.filter(({ status }) => status !== 200)
    expect(new Set(failed.map(({ body }) => body))).toEqual(new Set([victim]))
    expect(failed.length).toBeLessThanOrEqual(ofHost.length / 4)
  },
)

test("replica health - no request fails while the leader's host is drained and returns", SLOW, async () => {
  const host = hostOf(fleet.leaders.at(-1)!)
  traffic = fleet.traffic(ALL_ROUTES)
  await traffic.next(RATE, '/plain')
  await fleet.operate('drain', host)
  // HAProxy needs three failed checks, 2 s apart, to take the host out.
  await traffic.next(MINUTE / 4, '/plain')
  expect((await traffic.next(RATE, '/plain')).map(({ body }) => hostOf(body))).not.toContain(host)
  await fleet.operate('drain', '--undo', host)
  await fleet.untilServing()
  const answers = await traffic.stop()
  expect(failuresIn(answers)).toEqual({})
})

test('replica health - a minute without the hub spares the routes that need no leader', SLOW, async () => {
  traffic = fleet.traffic({ '/leader': 80, '/plain': RATE, '/peer-data': RATE })
  await traffic.next(RATE, '/plain')
  await fleet.killHub()
  await traffic.next(MINUTE, '/plain')
  await fleet.startHub()
  await eventually(async () => expect(failuresIn(await traffic!.next(80, '/leader'))).toEqual({}), PATIENCE)
  const answers = await traffic.stop()
  expect(failuresIn(answers.filter(({ path }) => path !== '/leader'))).toEqual({})
  expect((await fleet.untilServing()).toSorted()).toEqual(replicas.toSorted())
})
