// A node that contends for a right of each kind, and writes heartbeats to the journal while it holds one. Its argument is JSON.
// It gives each right back after a moment, unless the file `favourite` contains its name.

import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { uptime } from 'node:os'

const { library, name, connect, sessionTimeoutMs, journal, favourite, place } = JSON.parse(process.argv[2])
const conclave = await import(library)
const { cron, joinCluster, nodeClock, sleep, ZooKeeper } = conclave
const { LeaderElection, Lock, ReadWriteLock, Schedule, Semaphore } = conclave

const BEAT_MS = 50
const TURN_MS = 300
const PERMITS = 2
const PARTITIONS = 6

const logger = conclave.consoleLogger('info')

/** What this process holds: `{ right, isShared, places, token, isHeld }`. */
const held = new Set()

/** The time is read first, so the holder has certainly had the right at that time. All hosts share this clock. */
function beat(holdings) {
  const atMs = Math.round(uptime() * 1_000)
  const lines = holdings
    .filter(({ isHeld }) => isHeld())
    .map(({ right, isShared, places, token }) => {
      const entry = { type: 'beat', right, holder: name, token: String(token), isShared, places, atMs }
      return `${JSON.stringify(entry)}\n`
    })
  if (lines.length > 0) appendFileSync(journal, lines.join(''))
}

const isFavourite = () => readFileSync(favourite, 'utf8').trim() === name

/** Beats for a lease until `isOver`, or until the lease ends. */
async function hold(right, lease, isOver, sharing = {}) {
  const holding = { right, ...sharing, token: lease.fencingToken, isHeld: () => lease.isHeld() }
  held.add(holding)
  beat([holding])
  while (lease.isHeld() && !isOver()) await sleep(nodeClock, BEAT_MS)
  held.delete(holding)
}

function afterTurn({ mayKeep }) {
  const endMs = nodeClock.nowMs() + TURN_MS
  return () => nodeClock.nowMs() > endMs && !(mayKeep && isFavourite())
}

async function contend(right, acquire, { mayKeep = true, ...sharing } = {}) {
  for (;;) {
    const lease = await acquire().catch(error => logger.log('warn', right, { reason: error.message }))
    if (lease === undefined) {
      await sleep(nodeClock, TURN_MS)
      continue
    }
    await hold(right, lease, afterTurn({ mayKeep }), sharing)
    await lease.release()
  }
}

/** A schedule stays with one process until that process closes it. */
async function contendForSchedule(zk) {
  for (;;) {
    const { promise: ran, resolve } = conclave.deferred()
    const run = ({ lease }) => hold('schedule', lease, afterTurn({ mayKeep: true })).then(resolve)
    const schedule = new Schedule(zk, '/rights/schedule', { times: cron('* * * * * *'), run })
    schedule.start()
    await ran
    await schedule.close()
  }
}

/** A holder can start while its server is away. */
async function untilConnected(connecting) {
  for (;;) {
    try {
      return await connecting()
    } catch (error) {
      if (!conclave.isTransient(error)) throw error
    }
    await sleep(nodeClock, TURN_MS)
  }
}

const guarded = await untilConnected(() =>
  ZooKeeper.connect(connect, { sessionTimeoutMs, maxStallMs: 3_000 }),
)
mkdirSync(place.valuesFolder, { recursive: true })
const node = await joinCluster({
  ...place,
  connect,
  sessionTimeoutMs,
  tasks: new URL('./tasks.mjs', import.meta.url),
  slots: 1,
  closeOnSignal: true,
  logger,
  partitions: {
    count: PARTITIONS,
    run: (partition, { lease, signal }) => hold(`partition ${partition}`, lease, () => signal.aborted),
  },
})

let leadership
node.on('role', ({ role, fencingToken }) => {
  held.delete(leadership)
  if (role !== 'leader') return
  leadership = { right: 'cluster leader', token: fencingToken, isHeld: () => node.role === 'leader' }
  held.add(leadership)
})

const { zk } = node
const file = new ReadWriteLock(zk, '/rights/file')
void contend('lock', () => new Lock(zk, '/rights/lock').acquire())
void contend('busy lock', () => new Lock(zk, '/rights/busy').acquire(), { mayKeep: false })
void contend('lock with maxStallMs', () => new Lock(guarded, '/rights/guarded').acquire())
void contend('election', () => new LeaderElection(zk, '/rights/election').campaign())
void contend('semaphore', () => new Semaphore(zk, '/rights/semaphore', { permits: PERMITS }).acquire(), {
  places: PERMITS,
})
void contend('read-write lock', () => file.write.acquire())
void contend('read-write lock', () => file.read.acquire(), { mayKeep: false, isShared: true })
void contendForSchedule(zk)

for (;;) {
  await sleep(nodeClock, BEAT_MS)
  beat([...held])
}
