// Holds a lock under a short lease that a thread renews. Prints the end of that lease on the system's monotonic clock.
import { Lock, ZooKeeper } from 'conclave'

const options = { shortLease: true, sessionTimeoutMs: 60_000, maxStallMs: 30_000 }
const zk = await ZooKeeper.connect(process.argv[2], options)
const lease = await new Lock(zk, '/right').acquire()
lease.signal.addEventListener('abort', () => process.stdout.write('ended\n'))
zk.proveSession(() => {
  if (!zk.hasShortLease || !lease.isHeld()) return
  const nowMs = Number(process.hrtime.bigint()) / 1e6
  process.stdout.write(`until ${nowMs + zk.sessionDeadlineMs - zk.platform.clock.nowMs()}\n`)
})
