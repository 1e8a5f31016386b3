// Good and bad releases on three hosts behind HAProxy, under steady traffic. The commands come from the guide to deployments.
// @module-tag root
// @module-tag haproxy

import { eventually } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { addressOf } from '../cluster/support/hosts.ts'
import {
  allRun,
  boot,
  deploy,
  expectExit,
  failAsLeader,
  failures,
  fleet,
  hostOf,
  isGet,
  leaderHost,
  link,
  newRelease,
  newTerms,
  next,
  old,
  printRollbackDelay,
  RATE,
  ROLL_BACK,
  setGreeting,
  SLOW,
  startOf,
  startsOf,
  traffic,
  untilAllRun,
  untilHalfWay,
  useFleet,
  visitedBy,
} from './support/deployments.ts'
import { APP_HOSTS, EDGE, failuresIn, PATIENCE } from './support/fleet.ts'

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
    // The retries of the rollback must not disturb the working replicas.
    const answers = await traffic.next(30 * RATE, '/page')
    await fleet.untilStatus(status =>
      expect(status).toMatchObject({ ready: 6, problem: expect.stringMatching(both) }),
    )
    const serving = [...new Set(answers.map(({ body }) => body))].map(replica => startOf(replica).release)
    expect([old, next].map(release => serving.filter(each => each === release).length)).toEqual([2, 4])
    const attempts = startsOf(old).map(({ replica }) => hostOf(replica))
    expect(new Set(attempts)).toEqual(new Set(APP_HOSTS.filter(host => host !== last)))
    expect(startsOf(next)).toHaveLength(5)
    const fixed = newRelease()
    await expectExit(await deploy(fixed), 0)
    await untilAllRun(fixed)
    expect(await failures()).toEqual({})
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
