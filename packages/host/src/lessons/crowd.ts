// The process with all candidates of one election. Each candidate has its own session. The process reports what the
// candidates ask of the server, and ends the leader's session when it gets a message.

import { subscribe } from 'node:diagnostics_channel'
import { ZooKeeper, type RequestDiagnostics } from '@conclave/client'
import { nodeClock, type Endpoint } from '@conclave/core'
import type { ElectionView } from '@conclave/gateway'
import { LeaderElection } from '@conclave/recipes'

/** The first argument of this program, as JSON. */
export interface CrowdSettings {
  readonly server: Endpoint
  /** See `LeaderElectionOptions.watch`. */
  readonly watch: 'all' | 'predecessor'
  readonly candidates: number
}

/** Long enough for a thousand sessions on a busy machine. */
const SESSION_MS = 40_000
const REPORT_MS = 50
/** After this time without a reply, the election counts as idle. */
const QUIET_MS = 200

interface Candidate {
  readonly zk: ZooKeeper
  readonly election: LeaderElection
}

const { server, watch, candidates } = JSON.parse(process.argv[2] ?? '') as CrowdSettings
const path = `/${watch}`
const crowd = new Set<Candidate>()
let leader: Candidate | undefined
let pending = 0
let lastReplyMs = 0
/** What the candidates did since the last end of a leader. */
let count = { notifiedBefore: 0, requests: 0, lists: 0 }
let end: { readonly atMs: number; newLeaderAfterMs: number | null } | undefined
let reported = ''

subscribe('conclave:client:request:start', () => pending++)
subscribe('conclave:client:request', message => {
  pending--
  // Do not count `close`: this program sends it, not a candidate.
  const { operation } = message as RequestDiagnostics
  if (operation === 'close') return
  count.requests++
  if (operation === 'getChildren') count.lists++
  lastReplyMs = nodeClock.nowMs()
})
process.on('message', kill)
// The lesson is over, or its process has died.
process.on('disconnect', () => process.exit())
report()
await start()

/** Opens all sessions before the first candidate enters, because each arrival may wake the waiting candidates. */
async function start(): Promise<void> {
  const target = { resolve: () => Promise.resolve([server]) }
  const connecting = Array.from({ length: candidates }, async () => {
    const zk = await ZooKeeper.connect(target, { sessionTimeoutMs: SESSION_MS, connectTimeoutMs: SESSION_MS })
    crowd.add({ zk, election: new LeaderElection(zk, path, { watch }) })
  })
  await Promise.all(connecting)
  const [first] = crowd
  await first!.zk.create(path)
  for (const candidate of crowd) void campaign(candidate)
}

async function campaign(candidate: Candidate): Promise<void> {
  await candidate.election.campaign()
  leader = candidate
  if (end !== undefined) end.newLeaderAfterMs = nodeClock.nowMs() - end.atMs
}

/** Ends the leader's session, as the agent of a dead node does. */
function kill(): void {
  if (leader === undefined) return
  crowd.delete(leader)
  count = { notifiedBefore: wakeUps(), requests: 0, lists: 0 }
  end = { atMs: nodeClock.nowMs(), newLeaderAfterMs: null }
  void leader.zk.close()
  leader = undefined
}

function wakeUps(): number {
  let sum = 0
  for (const { election } of crowd) sum += election.wakeUps
  return sum
}

function view(): ElectionView {
  const isQuiet = leader !== undefined && pending === 0 && nodeClock.nowMs() - lastReplyMs > QUIET_MS
  if (end === undefined) return { candidates: crowd.size, isQuiet, lastEnd: null }
  const { requests, lists, notifiedBefore } = count
  return {
    candidates: crowd.size,
    isQuiet,
    lastEnd: {
      notified: wakeUps() - notifiedBefore,
      requests,
      // The leader's znode was gone before the first of these lists.
      names: lists * crowd.size,
      newLeaderAfterMs: end.newLeaderAfterMs,
      quietAfterMs: isQuiet ? lastReplyMs - end.atMs : null,
    },
  }
}

/** Reports changes, throttled to a rate that a viewer can follow. */
function report(): void {
  nodeClock.setTimer(REPORT_MS, report)
  const message = view()
  const text = JSON.stringify(message)
  if (text === reported) return
  reported = text
  process.send!(message)
}
