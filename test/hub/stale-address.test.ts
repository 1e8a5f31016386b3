// @module-tag ci
// @module-tag root
// @module-tag apache-zookeeper

import { eventually } from '@conclave/testing'
import { expect, onTestFailed, test } from 'vitest'
import { GuardedSite } from '../../bench/support/guarded-site.ts'
import { addressOf } from '../../bench/support/hosts.ts'
import { QUICK_JAVA } from '../../bench/support/three-hubs.ts'

const PATIENCE = { timeoutMs: 120_000, everyMs: 500 }
const OLD = [0, 1, 2].map(addressOf)
const NEW = OLD.with(2, addressOf(20))

test(
  'stale address - a moved hub is ready only when DNS has caught up, and the next hub can then stop',
  { timeout: 600_000 },
  async () => {
    await using site = new GuardedSite('hubs', QUICK_JAVA)
    onTestFailed(() => void process.stderr.write(site.logs))
    await site.serve()

    // The server with the highest id dials the others, so it joins their quorum whatever DNS says.
    await site.stop(2)
    await site.leadingHost([0, 1])
    site.startAt(2, NEW[2]!)
    const isWaiting = () => site.logOf(2).includes('this hub is not ready until')
    await eventually(async () => isWaiting() || site.isReady(2), PATIENCE)
    const leader = await site.leadingHost()
    expect(await site.isReady(2)).toBe(false)
    site.publish(NEW)
    await eventually(() => site.isReady(2), PATIENCE)
    expect(site.logOf(2)).not.toContain('stops waiting')

    // A second DNS cache still has the old address, and the moved server wins a tie in the election.
    site.publish(OLD)
    await site.longestGapMs(3_000)
    await site.stop(leader)
    await site.leadingHost([1 - leader, 2])
    await site.longestGapMs()
  },
)
