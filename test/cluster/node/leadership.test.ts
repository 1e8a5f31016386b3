// @module-tag ci

import { Permission, READ_ACL } from '@conclave/client'
import { cron } from 'conclave'
import { describe, expect, test } from 'vitest'
import { LivingCluster } from '../support/living-cluster.ts'

const nodeIds = ['a', 'b', 'c']

describe('leadership', () => {
  test('a deposed leader that does not know it - cannot link to workers', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const job = await living.submit(30)
    await living.until(() => job.runs().length === 2, 'two running tasks')
    const old = await living.leader()
    old.toServers.hold('in')
    await living.depose(old)
    const next = await living.leader(old)
    await living.advance(2_000)
    expect([old.node.role, next.node.role]).toEqual(['leader', 'leader'])
    await living.finish(job)
    const tokens = job.runs().map(({ fencingToken }) => fencingToken)
    expect(tokens.toSorted((a, b) => Number(a - b))).toEqual(tokens)
    expect(new Set(tokens).size).toBe(2)
  })

  test.for(['frozen', 'cut off'])(
    'a %s leader - gives up its role with its lease, although its scheduler still waits for the servers',
    async fault => {
      await using living = await LivingCluster.start(nodeIds, { cron })
      const old = await living.leader()
      const roles: string[] = []
      old.node.on('role', ({ role }) => roles.push(role))
      const dueSecond = new Date(living.simulated.clock.wallMs() + 3_000).getSeconds()
      await living.passing(
        living.cluster.schedules.set('soon', { times: `${dueSecond} * * * * *`, task: 'x' }),
      )
      await living.advance(1_000)
      old.toServers.hold('out')
      await living.advance(2_000)
      old.toServers.hold('in')
      if (fault === 'frozen') living.freeze(old)
      await living.leader(old)
      // No timer of a frozen node has run yet.
      expect(old.node.role).toBe('worker')
      living.thaw(old)
      await living.advance(50)
      expect([old.node.role, roles]).toEqual(['worker', ['worker']])
      old.toServers.heal()
      await living.expectAllToWork()
      expect(roles).toEqual(['worker'])
      expect(living.violations).toEqual([])
    },
  )

  test('a worker that leaves - gets no more connections', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const leader = await living.leader()
    const leaving = living.nodes.find(each => each !== leader)!
    await living.passing(leaving.node.close())
    expect(await living.registered()).not.toContain(leaving.node.id)
    await living.expectQuiet()
  })

  test('a worker that is replaced while the leader hears nothing - is found at its new address', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const leader = await living.leader()
    const [replaced] = living.nodes.splice(
      living.nodes.findIndex(each => each !== leader),
      1,
    )
    leader.toServers.hold('in')
    await living.passing(replaced!.node.close())
    await living.join(replaced!.node.id, 'elsewhere')
    leader.toServers.heal()
    await living.expectAllToWork()
  })

  test('failing leaders - replace each other more and more slowly, until one succeeds', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const { zk } = living.cluster
    const jobs = '/conclave/default/jobs'
    const { acl } = await zk.getAcl(jobs)
    let terms = 0
    for (const { node, toServers } of living.nodes) {
      node.on('role', ({ role }) => role === 'leader' && terms++)
      // Delays limit the number of terms during the test.
      toServers.delay(10)
    }
    // No later leader can list the jobs.
    await zk.setAcl(
      jobs,
      acl.map(each => ({ ...each, perms: Permission.all - Permission.read })),
    )
    await living.depose(await living.leader())
    await living.until(() => terms > 1, 'a term after one that has failed')
    await living.advance(30_000)
    // Each node waits up to five seconds after a failure.
    expect(terms).toBeLessThan(100)
    await zk.setAcl(jobs, acl)
    await living.expectAllToWork()
  })

  test('a node that is closed when it begins to lead - ends', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const leader = await living.leader()
    for (const { node } of living.nodes) node.on('role', ({ role }) => role === 'leader' && void node.close())
    void leader.node.close()
    await living.passing(Promise.all(living.nodes.map(({ node }) => node.closed)))
  })

  test('a node that cannot campaign - leaves the cluster, and says why', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const { zk } = living.cluster
    await zk.setAcl('/conclave/default/election', READ_ACL)
    const { node } = await living.join('d')
    await expect(living.passing(node.closed)).rejects.toMatchObject({ code: 'LEASE_ENDED' })
    await living.until(async () => !(await living.registered()).includes('d'), 'the end of its registration')
  })
})
