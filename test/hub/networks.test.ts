import { describe, expect, onTestFailed, test } from 'vitest'
import { GuardedSite } from '../../bench/support/guarded-site.ts'
import { QUICK_JAVA } from '../../bench/support/three-hubs.ts'

describe('firewalls that forget idle connections', { tags: ['root', 'apache-zookeeper', 'nftables'] }, () => {
  async function loseLeader(site: GuardedSite): Promise<number> {
    const lost = await site.leadingHost()
    await site.stop(lost)
    await site.longestGapMs()
    expect(await site.leadingHost([0, 1, 2].filter(host => host !== lost))).not.toBe(lost)
    return lost
  }

  test('three hubs survive a stopped hub and take it back, although DNS is silent', async () => {
    await using site = new GuardedSite('hubs', QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(site.logs))
    await site.forgetIdleConnections()
    await site.serve()
    site.silenceDns()
    site.start(await loseLeader(site))
    await site.leadingHost()
  })

  test('the servers of `ensemble init` survive a stopped server', async () => {
    await using site = new GuardedSite('ensemble', QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(site.logs))
    await site.forgetIdleConnections()
    await site.serve()
    await loseLeader(site)
  })
})
