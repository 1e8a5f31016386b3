// A user's program under an agent. It campaigns in the election that its argument names.
import { ZooKeeper } from '@conclave/client'
import { LeaderElection } from '@conclave/recipes'

const zk = await ZooKeeper.connect(process.env['CONCLAVE_CONNECT']!)
await new LeaderElection(zk, process.argv[2]!, { data: String(process.pid) }).campaign()
