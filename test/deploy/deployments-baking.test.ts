// Bakes good and bad releases on three hosts behind HAProxy, with the commands of the guide to deployments.
// @module-tag root
// @module-tag haproxy

import { eventually, type TestProcess } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import {
  allRun,
  BAKE,
  boot,
  deploy,
  expectExit,
  fleet,
  leaderHost,
  link,
  newRelease,
  next,
  old,
  SHORT_BAKE,
  SLOW,
  startsOf,
  traffic,
  untilAllRun,
  useFleet,
} from './support/deployments.ts'
import { APP_HOSTS, PATIENCE } from './support/fleet.ts'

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
