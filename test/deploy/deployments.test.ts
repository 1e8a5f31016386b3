// Good and bad releases on three hosts behind HAProxy, under steady traffic. The commands come from the guide to deployments.
// @module-tag root
// @module-tag haproxy

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type TestProcess } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { addressOf } from '../cluster/support/hosts.ts'
import { APP_HOSTS, EDGE, failuresIn, Fleet, PATIENCE, type Answer, type Traffic } from './support/fleet.ts'
import { blockOf } from './support/guides.ts'

const UP = blockOf('deploying', 'conclave up')
const LINK = blockOf('deploying', 'releases/v2')
const ROLL_BACK = blockOf('deploying', 'releases/v1')
const BAKE = blockOf('deploying', 'conclave restart', 'ln ')
const RESTART = BAKE.replace(/ --bake \w+/, '')
/** It outlasts the crash after 12 s. */
const SHORT_BAKE = BAKE.replace('2m', '20s')
const SLOW = { timeout: 420_000 }
/** Requests per second on each path. The tests measure their time in answers. */
const RATE = 20

let fleet: Fleet
let traffic: Traffic
/** The release that runs at the start of a test, and a new one that is on the disks. */
let old: string
let next: string
let releases = 0
/** When the test began, and how many terms had begun by then. */
let since: { atMs: number; terms: number }

function useFleet(
  hubs: 1 | 3,
  { rates = { '/page': RATE, '/leader': RATE }, hasWorkers = false } = {},
): void {
  beforeAll(async () => {
    fleet = new Fleet(hubs)
    await fleet.install()
    await link(newRelease())
    setGreeting('hello')
    if (hasWorkers) fleet.inject('worker')
    for (const host of APP_HOSTS) boot(host)
  }, 900_000)
  afterAll(() => fleet[Symbol.asyncDispose](), 120_000)

  beforeEach(async ({ onTestFailed }) => {
    onTestFailed(() => void process.stderr.write(fleet.logs))
    old = startOf((await fleet.untilServing())[0]!).release
    next = newRelease()
    since = { atMs: Date.now(), terms: fleet.leaders.length }
    if (hasWorkers) fleet.inject('worker')
    traffic = fleet.traffic(rates)
    await traffic.next(RATE, '/page')
  }, SLOW.timeout)
  afterEach(async () => {
    fleet.repair()
    await traffic.stop()
  }, SLOW.timeout)
}

function newRelease(): string {
  const release = `v${++releases}`
  fleet.copyRelease(release)
  return release
}

function boot(host: number): void {
  fleet.agents[host] = fleet.shell(host, UP)
}

function setGreeting(greeting: string): void {
  for (const host of APP_HOSTS) writeFileSync(join(fleet.siteOf(host), 'shop.env'), `GREETING=${greeting}\n`)
}

async function link(release: string, hosts = APP_HOSTS, command = LINK): Promise<void> {
  for (const host of hosts) {
    const shell = fleet.shell(host, command.replace(/releases\/v\d+/, `releases/${release}`))
    expect((await shell.ended).code, shell.stderr).toBe(0)
  }
}

async function deploy(release: string, hosts = APP_HOSTS, command = RESTART): Promise<TestProcess> {
  await link(release, hosts)
  return fleet.shell(EDGE, command)
}

async function expectExit(command: TestProcess, code: number, text: RegExp | string = ''): Promise<void> {
  expect((await command.ended).code, command.stderr).toBe(code)
  expect(command.stderr).toMatch(text)
}

const hostOf = (replica: string): number => Number(/\d+/.exec(replica)![0])
const leaderHost = (): number => hostOf(fleet.leaders.at(-1)!)
const startOf = (replica: string) => fleet.journal('starts').findLast(start => start.replica === replica)!
const startsOf = (release: string, fromMs = since.atMs) =>
  fleet.journal('starts').filter(start => start.release === release && start.atMs >= fromMs)
const newTerms = () => fleet.journal('leads').slice(since.terms)
const visitedBy = ({ stderr }: TestProcess): number[] =>
  (stderr.match(/(?<=^Replacing the \w+ on )host-\d/gm) ?? []).map(hostOf)
const untilHalfWay = (command: TestProcess) => eventually(() => visitedBy(command).length >= 2, PATIENCE)
const allRun = (release: string): RegExp => new RegExp(`Now 6 replicas run ${release} [^;]*$`)

/** Waits until the status shows only this release, and checks that against the replicas that answer. Returns their starts. */
async function untilAllRun(release: string) {
  await eventually(
    async () => {
      const { agents } = JSON.parse(await fleet.operate('status', '--json'))
      const seen = agents.map(({ rollout, copies }) => [rollout, ...copies.map(each => each.release?.folder)])
      return expect(seen).toEqual(APP_HOSTS.map(() => [undefined, release, release]))
    },
    { ...PATIENCE, everyMs: 2_000 },
  )
  const starts = (await fleet.untilServing()).map(startOf)
  expect(starts.map(start => start.release)).toEqual(Array(6).fill(release))
  return starts
}

async function failures(isCounted: (answer: Answer) => boolean = () => true) {
  return failuresIn((await traffic.stop()).filter(isCounted))
}
const isGet = ({ path }: Answer): boolean => path === '/page'

function printRollbackDelay(cause: string, causeAtMs = fleet.journal('fails').at(-1)!.atMs): void {
  const [first] = startsOf(old, causeAtMs)
  process.stdout.write(`The rollback's first replica started ${first!.atMs - causeAtMs} ms after ${cause}.\n`)
}

async function failAsLeader(fault: 'lead' | 'lateLead'): Promise<void> {
  const leader = fleet.leaders.at(-1)
  fleet.inject(fault, next)
  await expectExit(await deploy(next), 1, allRun(old))
  printRollbackDelay('the new leader had failed')
  await untilAllRun(old)
  const [failed, ...later] = newTerms()
  expect([failed!.release, ...later.map(({ replica }) => replica)]).toEqual([next, leader])
  // The failing replica is on trial, so only calls to the leader reach it. Their connections break when it exits.
  const failedAtMs = fleet.journal('fails').at(-1)!.atMs
  const rollbackAtMs = startsOf(old, failedAtMs)[0]!.atMs
  const wasInside = ({ path, body, sentAtMs, answeredAtMs }: Answer): boolean =>
    path === '/leader' &&
    /ECONNRESET|EPIPE|other side closed/.test(body) &&
    answeredAtMs >= failedAtMs &&
    sentAtMs <= rollbackAtMs
  process.stdout.write(`Failed inside the new leader: ${JSON.stringify(await failures(wasInside))}\n`)
  expect(await failures(answer => !wasInside(answer))).toEqual({})
}

describe('one hub', () => {
  useFleet(1)

  test('deployments - all hosts roll back if the hub is killed half-way', SLOW, async () => {
    const restart = await deploy(next)
    await untilHalfWay(restart)
    await fleet.killHub()
    await fleet.startHub()
    const returnedAtMs = Date.now()
    await expectExit(restart, 1, allRun(old))
    expect(restart.stderr).toContain('the hub was lost')
    await untilAllRun(old)
    printRollbackDelay('the hub had returned', returnedAtMs)
    expect(await failures(isGet)).toEqual({})
  })

  test.each([
    ['at once', 'lead'],
    ['late in its trial', 'lateLead'],
  ] as const)('deployments - a release that fails as leader %s is rolled back', SLOW, (_, fault) =>
    failAsLeader(fault),
  )

  test("deployments - restart looks its success up if the hub's reply is lost", SLOW, async () => {
    const [hub] = fleet.hubHosts
    const restart = await deploy(next)
    await eventually(() => newTerms().length > 0, PATIENCE)
    fleet.hosts.losePackets(hub!, EDGE)
    const isCommitted = async (): Promise<boolean> => {
      const status = fleet.shell(APP_HOSTS[0]!, 'conclave status --json')
      await status.ended
      return JSON.parse(status.stdout).agents.every(({ rollout }) => rollout === undefined)
    }
    await eventually(isCommitted, PATIENCE)
    // TCP would deliver the reply late, unless the command has given its connection up.
    await eventually(() => !fleet.hosts.peersOf(EDGE).includes(addressOf(hub!)), PATIENCE)
    expect(restart.isRunning).toBe(true)
    fleet.hosts.deliverPackets(hub!)
    await expectExit(restart, 0)
    await untilAllRun(next)
    expect(await failures()).toEqual({})
  })

  test('deployments - all hosts roll back if the caller is killed half-way', SLOW, async () => {
    const restart = await deploy(next)
    await untilHalfWay(restart)
    const killedAtMs = Date.now()
    await restart.kill()
    await untilAllRun(old)
    printRollbackDelay('the caller was killed', killedAtMs)
    expect(await failures()).toEqual({})
  })

  test('deployments - a host that was away catches up, or says why it cannot', SLOW, async () => {
    const [linked, unlinked] = APP_HOSTS.filter(host => host !== leaderHost()) as [number, number]
    await expectExit(await deploy(old), 0)
    const present = leaderHost()
    for (const host of [linked, unlinked]) fleet.hosts.losePackets(host, fleet.hubHosts[0]!)
    await fleet.untilStatus(({ ready }) => expect(ready).toBe(2))
    const restart = await deploy(next, [present, linked])
    await expectExit(restart, 0)
    for (const host of [linked, unlinked]) {
      expect(restart.stderr).toMatch(new RegExp(`host-${host} .* misses this one`))
      fleet.hosts.deliverPackets(host)
    }
    await fleet.untilStatus(({ problem }) =>
      expect(problem).toContain(`cannot catch up: its folder is ${old}, not ${next}`),
    )
    expect(new Set(startsOf(next).map(({ replica }) => hostOf(replica)))).toEqual(new Set([present, linked]))
    await link(next, [unlinked])
    await untilAllRun(next)
    expect(await failures(isGet)).toEqual({})
  })

  test('deployments - a good release and a rollback by hand fail no request', SLOW, async () => {
    await expectExit(await deploy(next), 0)
    await untilAllRun(next)
    expect(newTerms()).toMatchObject([{ release: next }])
    const [linkBack, restart] = ROLL_BACK.split('\n')
    await link(old, APP_HOSTS, linkBack)
    await expectExit(fleet.shell(EDGE, restart!), 0)
    await untilAllRun(old)
    expect(newTerms()).toMatchObject([{ release: next }, { release: old }])
    expect(await failures()).toEqual({})
  })

  test('deployments - a changed variable reaches all replicas, and the ports stay open', SLOW, async () => {
    const probes = APP_HOSTS.map(host => fleet.traffic({ '/page': RATE }, host))
    setGreeting('welcome')
    await expectExit(await deploy(old), 0)
    expect((await untilAllRun(old)).map(({ greeting }) => greeting)).toEqual(Array(6).fill('welcome'))
    expect(newTerms()).toHaveLength(1)
    for (const probe of probes) expect(failuresIn(await probe.stop())).toEqual({})
    expect(await failures()).toEqual({})
  })

  test.each([
    ['exits at once', 'exit', /exit code 1/],
    ['hangs', 'hang', /does not listen/],
    ['fails its check', 'database', /status 500/],
  ] as const)('deployments - a release that %s fails no request', SLOW, async (_, fault, reason) => {
    fleet.inject(fault, next)
    const restart = await deploy(next)
    await expectExit(restart, 1, allRun(old))
    expect(/on host-\d, the restart has stopped, because (.*)/.exec(restart.stderr)?.[1]).toMatch(reason)
    await untilAllRun(old)
    expect([newTerms(), await failures()]).toEqual([[], {}])
  })

  test('deployments - all hosts roll back if the release exits on the last host', SLOW, async () => {
    const last = leaderHost()
    fleet.inject('exit', `host-${last}:${next}`)
    const restart = await deploy(next)
    await expectExit(restart, 1, allRun(old))
    printRollbackDelay('the exit on the last host')
    expect(restart.stderr).toContain(`on host-${last}, the restart has stopped`)
    expect([visitedBy(restart).indexOf(last), startsOf(next).length]).toEqual([2, 5])
    await untilAllRun(old)
    expect([newTerms(), await failures()]).toEqual([[], {}])
  })

  test('deployments - a rebooted host does not start the rejected folder', SLOW, async () => {
    fleet.inject('exit', next)
    const restart = await deploy(next)
    await expectExit(restart, 1, allRun(old))
    const [reached, ...others] = visitedBy(restart)
    expect(others).toEqual([])
    const rebootedAtMs = Date.now()
    for (const host of [reached!, APP_HOSTS.find(each => each !== reached)!]) {
      await fleet.crash(host)
      boot(host)
    }
    await eventually(() => startsOf(old, rebootedAtMs).length >= 4, PATIENCE)
    await untilAllRun(old)
    expect(startsOf(next, rebootedAtMs)).toEqual([])
  })

  test('deployments - the working replicas stay if the old release no longer starts', SLOW, async () => {
    const last = leaderHost()
    fleet.inject('exit', old)
    fleet.inject('exit', `host-${last}:${next}`)
    const both = new RegExp(`the release ${next} .*was rejected, and the rollback to ${old} .*has failed too`)
    await expectExit(await deploy(next), 1, both)
    // A loop would show within the healer's longest backoff.
    const answers = await traffic.next(30 * RATE, '/page')
    await fleet.untilStatus(status =>
      expect(status).toMatchObject({ ready: 6, problem: expect.stringMatching(both) }),
    )
    const serving = [...new Set(answers.map(({ body }) => body))].map(replica => startOf(replica).release)
    expect([old, next].map(release => serving.filter(each => each === release).length)).toEqual([2, 4])
    const attempts = startsOf(old).map(({ replica }) => hostOf(replica))
    expect(attempts.toSorted((a, b) => a - b)).toEqual(APP_HOSTS.filter(host => host !== last))
    expect(startsOf(next)).toHaveLength(5)
    const fixed = newRelease()
    await expectExit(await deploy(fixed), 0)
    await untilAllRun(fixed)
    expect(await failures()).toEqual({})
  })
})

describe('baking', () => {
  // 30 requests per second, of which a quarter go to `/plain`.
  useFleet(1, { rates: { '/page': 10.5, '/plain': 7.5, '/leader': 9, '/task': 3 }, hasWorkers: true })
  const bake = (release: string, command = SHORT_BAKE) => deploy(release, APP_HOSTS, command)
  const untilBaking = (command: TestProcess) =>
    eventually(() => command.stderr.includes('Baking, '), PATIENCE)
  const committed = (share: string): RegExp =>
    new RegExp(`The release is committed: ${share} % \\(\\d+ of \\d+\\) of the requests`)
  /** The rule needs a baseline. */
  const warmUp = () => traffic.next(200, '/page')

  test('baking - warns of a host that is absent at the first restart', SLOW, async () => {
    const absent = APP_HOSTS.find(host => host !== leaderHost())!
    await fleet.agents[absent]!.terminate(60_000)
    await expectExit(await deploy(old), 0, new RegExp(`host-${absent} .* misses this`))
    boot(absent)
    await untilAllRun(old)
  })

  test.each([
    ['answers 500 on all real routes', 'routes', /of the requests have failed, against/],
    ['fails on one route', 'bug', /of the requests have failed, against/],
    ['answers 500 only as leader', 'asLeader', /of the requests have failed, against/],
    ['throws in each task', 'task', /100 % \(\d+ of \d+\) of the tasks of the queue mail have failed/],
    ['crashes after 12 s', 'crash', /exit code 1/],
  ] as const)('baking - a release that %s is rolled back', SLOW, async (_, fault, reason) => {
    await warmUp()
    fleet.inject(fault, next)
    const restart = await bake(next, BAKE)
    await expectExit(restart, 1, allRun(old))
    expect(restart.stderr).toMatch(reason)
    await untilAllRun(old)
    const answers = await traffic.stop()
    const failed = answers.filter(({ status }) => status !== 200)
    process.stdout.write(`Failed requests with the fault ${fault}: ${failed.length}\n`)
    if (fault !== 'task') return
    // Each task that the new release has failed succeeds on the old release.
    expect(fleet.journal('fails').filter(({ release }) => release === next).length).toBeGreaterThanOrEqual(5)
    expect(new Set(answers.filter(({ path }) => path === '/task').map(({ body }) => body))).toEqual(
      new Set([old]),
    )
  })

  test('baking - commits a good release while 5 % of the requests fail before and after', SLOW, async () => {
    // A commit starts the baseline afresh.
    fleet.inject('flaky')
    await expectExit(await deploy(old), 0)
    await traffic.next(400, '/page')
    await expectExit(await bake(next), 0, committed('[1-9](\\.\\d)?'))
    fleet.repair()
    await untilAllRun(next)
  })

  test('baking - commits a release that repairs one that fails every request', SLOW, async () => {
    const broken = next
    fleet.inject('routes', broken)
    await expectExit(await deploy(broken), 0, 'the new release fails more often')
    await fleet.untilStatus(({ warning }) =>
      expect(warning).toMatch('of the requests have failed in the last 20 s'),
    )
    const fixed = newRelease()
    await expectExit(await bake(fixed), 0, /of the requests have failed, against (9\d|100)[.\d]* %/)
    await untilAllRun(fixed)
    await fleet.untilStatus(({ warning }) => expect(warning).toBeUndefined())
  })

  test('baking - commits a good release while one task keeps failing, and the lead moves', SLOW, async () => {
    await warmUp()
    const restart = await bake(next, BAKE)
    await untilBaking(restart)
    const badTask = fleet.traffic({ '/bad-task': 0.2 })
    await badTask.next(1, '/bad-task')
    await badTask.stop()
    const host = leaderHost()
    await fleet.operate('drain', `host-${host}`)
    await eventually(() => leaderHost() !== host, PATIENCE)
    await expectExit(restart, 0, committed('[\\d.]+'))
    await fleet.operate('drain', '--undo', `host-${host}`)
    expect(fleet.journal('fails').filter(({ release }) => release === next).length).toBeGreaterThanOrEqual(10)
    await untilAllRun(next)
  })

  test('baking - commits a release without traffic, with a note', SLOW, async () => {
    await traffic.stop()
    await expectExit(await bake(next), 0, 'too little traffic to judge')
    await untilAllRun(next)
  })

  test('baking - refuses if the link has moved on only two hosts', SLOW, async () => {
    await link(old)
    const restart = await deploy(next, [0, 1], BAKE)
    await expectExit(
      restart,
      1,
      new RegExp(`has not begun: the link has moved on .*, but not on host-2 \\(${old}\\)`),
    )
    expect(startsOf(next)).toEqual([])
    await link(old)
  })
})

describe('three hubs', { tags: ['apache-zookeeper'] }, () => {
  useFleet(3)

  test('deployments - a release that fails as leader is rolled back', SLOW, () => failAsLeader('lateLead'))

  test("deployments - all hosts roll back if the caller's hub is killed half-way", SLOW, async () => {
    const restart = await deploy(next)
    await untilHalfWay(restart)
    const peers = fleet.hosts.peersOf(EDGE)
    const [hub, ...others] = fleet.hubHosts.filter(host => peers.includes(addressOf(host)))
    expect(others).toEqual([])
    const killedAtMs = Date.now()
    await fleet.killHub(hub)
    await expectExit(restart, 1, allRun(old))
    await untilAllRun(old)
    printRollbackDelay('the hub was killed', killedAtMs)
    expect(await failures(isGet)).toEqual({})
    await fleet.startHub(hub)
  })
})
