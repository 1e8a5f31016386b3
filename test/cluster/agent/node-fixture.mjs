// A node for the tests of the agent. Arguments: its behaviour, and the servers.

import { agentChannel } from '@conclave/cluster'
import { ZooKeeper } from '@conclave/client'

const [behaviour, connect] = process.argv.slice(2)
const channel = agentChannel()

if (behaviour === 'crash') process.exit(1)
if (behaviour === 'unusable') {
  await channel.unusable('there is nothing to do')
  process.exit(2)
}

const zk = await ZooKeeper.connect(connect, { sessionTimeoutMs: 30_000 })
channel.session(zk.session)
await zk.ensurePath('/members')
await zk.create(`/members/${process.pid}`, null, { mode: 'ephemeral' })
if (behaviour === 'stubborn') process.on('SIGTERM', () => {})
else process.once('SIGTERM', () => void zk.close().then(() => process.exit(0)))
void channel.agentGone.then(() => process.exit(0))
if (behaviour === 'resign') {
  channel.role({ nodeId: `node-${process.pid}`, role: 'leader', fencingToken: 7n })
}
// Report the role last, because the test then expects that everything above is done.
channel.role({ nodeId: `node-${process.pid}`, role: 'worker' })
