// Deploys releases to a fleet with the commands of the guide to deployments. `useFleet` assigns the exported variables before each test.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, type TestProcess } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest'
import { APP_HOSTS, EDGE, failuresIn, Fleet, PATIENCE, type Answer, type Traffic } from './fleet.ts'
import { blockOf } from './guides.ts'

const UP = blockOf('deploying', 'conclave up')
const LINK = blockOf('deploying', 'releases/v2')
export const ROLL_BACK = blockOf('deploying', 'releases/v1')
export const BAKE = blockOf('deploying', 'conclave restart', 'ln ')
const RESTART = BAKE.replace(/ --bake \w+/, '')
/** It outlasts the crash after 12 s. */
export const SHORT_BAKE = BAKE.replace('2m', '20s')
export const SLOW = { timeout: 420_000 }
/** Requests per second on each path. The tests measure their time in answers. */
export const RATE = 20

export let fleet: Fleet
export let traffic: Traffic
/** The release that runs at the start of a test, and a new one that is on the disks. */
export let old: string
export let next: string
let releases = 0
/** When the test began, and how many terms had begun by then. */
let since: { atMs: number; terms: number }

export function useFleet(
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

export function newRelease(): string {
  const release = `v${++releases}`
  fleet.copyRelease(release)
  return release
}

export function boot(host: number): void {
  fleet.agents[host] = fleet.shell(host, UP)
}

export function setGreeting(greeting: string): void {
  for (const host of APP_HOSTS) writeFileSync(join(fleet.siteOf(host), 'shop.env'), `GREETING=${greeting}\n`)
}

export async function link(release: string, hosts = APP_HOSTS, command = LINK): Promise<void> {
  for (const host of hosts) {
    const shell = fleet.shell(host, command.replace(/releases\/v\d+/, `releases/${release}`))
    expect((await shell.ended).code, shell.stderr).toBe(0)
  }
}

export async function deploy(release: string, hosts = APP_HOSTS, command = RESTART): Promise<TestProcess> {
  await link(release, hosts)
  return fleet.shell(EDGE, command)
}

export async function expectExit(
  command: TestProcess,
  code: number,
  text: RegExp | string = '',
): Promise<void> {
  expect((await command.ended).code, command.stderr).toBe(code)
  expect(command.stderr).toMatch(text)
}

export const hostOf = (replica: string): number => Number(/\d+/.exec(replica)![0])
export const leaderHost = (): number => hostOf(fleet.leaders.at(-1)!)
export const startOf = (replica: string) =>
  fleet.journal('starts').findLast(start => start.replica === replica)!
export const startsOf = (release: string, fromMs = since.atMs) =>
  fleet.journal('starts').filter(start => start.release === release && start.atMs >= fromMs)
export const newTerms = () => fleet.journal('leads').slice(since.terms)
export const visitedBy = ({ stderr }: TestProcess): number[] =>
  (stderr.match(/(?<=^Replacing the \w+ on )host-\d/gm) ?? []).map(hostOf)
export const untilHalfWay = (command: TestProcess) =>
  eventually(() => visitedBy(command).length >= 2, PATIENCE)
export const allRun = (release: string): RegExp => new RegExp(`Now 6 replicas run ${release} [^;]*$`)

/** Waits until the status shows only this release, and checks that against the replicas that answer. Returns their starts. */
export async function untilAllRun(release: string) {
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

export async function failures(isCounted: (answer: Answer) => boolean = () => true) {
  return failuresIn((await traffic.stop()).filter(isCounted))
}
export const isGet = ({ path }: Answer): boolean => path === '/page'

export function printRollbackDelay(cause: string, causeAtMs = fleet.journal('fails').at(-1)!.atMs): void {
  const [first] = startsOf(old, causeAtMs)
  process.stdout.write(`The rollback's first replica started ${first!.atMs - causeAtMs} ms after ${cause}.\n`)
}

export async function failAsLeader(fault: 'lead' | 'lateLead'): Promise<void> {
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
