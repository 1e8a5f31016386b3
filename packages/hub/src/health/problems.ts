import type { Facts, PeerFacts, ToldProblem } from './facts.ts'

/** What a problem means for the applications of a hub. Each value outweighs all smaller values together. Peers compare them. */
export const Harm = { none: 0, clock: 1, disk: 2, store: 4, leader: 8, out: 16 } as const

export interface Problem extends ToldProblem {
  /** Identifies the problem. It stays the same while the problem lasts. */
  readonly key: string
  readonly harm: number
  /** The problem counts only after this time, because starts and failovers look the same for a moment. */
  readonly graceMs: number
  /** See `HealthReport.lostLeader`. */
  readonly lostLeader?: string
}

/** A clock that is off by this much is a problem, because schedules and delays notice it after a failover. */
const CLOCK_WARNING_MS = 10_000
/** Beyond this distance from two agreeing peers, a hub stops its server. See `StandAsideMachine`. */
export const MAX_SKEW_MS = 60_000
/**
 * A clock that is off by this much endangers the cluster. At a day, the servers refuse each other's newest
 * certificates. Open links hide that until the next election.
 */
const CLOCK_RISK_MS = 12 * 3_600_000
const LINK_REMEDY = 'open that port between all hubs, and check the network between the two machines'
const SHARE_STORE = 'give all hubs the same --store: a bucket, or one folder that all of them mount'
const FOREIGN_STORE_REMEDIES: Readonly<Record<Facts['kind'], string>> = {
  single: "bring the store back, or choose another with 'conclave store set'",
  peer: `${SHARE_STORE}; or run 'conclave store off' to use none, as after a migration from one hub`,
  guest: SHARE_STORE,
}

const FREE_SPACE = 'free some space on the disk of --data, or enlarge it'
const CHECK_DISK = "check the disk of --data in the kernel's log, and repair or replace its machine"
const DISK_PROBLEMS: Readonly<Record<NonNullable<Facts['disk']>, Pick<Problem, 'cause' | 'remedy'>>> = {
  low: { cause: "the hub's disk is nearly full", remedy: FREE_SPACE },
  full: { cause: "the hub's disk takes no writes, and may be full", remedy: FREE_SPACE },
  broken: { cause: "the hub's disk takes no writes, because it is failing or read-only", remedy: CHECK_DISK },
  slow: {
    cause: "the hub's disk is slow: its writes take more than a second",
    remedy: 'stop what else loads the disk of --data, give the hub a faster disk, or replace its machine',
  },
  stuck: {
    cause: "the hub's disk hangs: a write has not finished within 10 s",
    remedy: CHECK_DISK,
  },
}

/** Lists the problems of a hub. Causes come before their consequences. */
export function problemsOf(facts: Facts): Problem[] {
  const checks = [
    identity,
    clock,
    disk,
    memory,
    server,
    quorumPort,
    quorum,
    store,
    leader,
    peers,
    copies,
    machine,
  ]
  return checks.flatMap(find => find(facts) ?? [])
}

function identity({ name, hasTwin, peers: others }: Facts): Problem | undefined {
  const common = { check: 'identity', harm: Harm.none, isRisk: true, graceMs: 5_000 } as const
  if (hasTwin || others.some(({ reaches }) => reaches === 'another'))
    return {
      ...common,
      key: 'twin',
      cause: `another machine already runs as the hub ${name}`,
      remedy: 'give this hub its own --self; to replace that machine, stop it, and let the name lead here',
    }
  if (others.length === 0 || others.some(({ reaches }) => reaches !== 'nobody')) return undefined
  return {
    ...common,
    key: 'unreached',
    cause: `the other hubs do not reach this machine as ${name}`,
    remedy: 'check --self and the address behind that name, and open the ports between the hubs',
  }
}

function machine({ peers: others }: Facts): Problem | undefined {
  const shared = others.find(({ sharedMachine }) => sharedMachine !== undefined)?.sharedMachine
  if (shared === undefined) return undefined
  return {
    key: 'machine',
    check: 'quorum',
    cause: `the hub shares the machine ${shared} with another hub, so the cluster stops while that machine is down`,
    remedy: 'for high availability, run each hub on its own machine',
    harm: Harm.none,
    isRisk: true,
    graceMs: 0,
  }
}

/** Whether both peers agree with each other, and not with this hub. That holds for at most one of three hubs. */
export function isClockOutvoted(others: readonly PeerFacts[]): boolean {
  const [first, second] = others.flatMap(({ aheadMs }) => aheadMs ?? [])
  if (first === undefined || second === undefined) return false
  return Math.min(Math.abs(first), Math.abs(second)) > MAX_SKEW_MS && Math.abs(first - second) <= MAX_SKEW_MS
}

/** A hub whose clock agrees with one peer is right. Without a third clock, either side may be wrong. */
function clock({ peers: others }: Facts): Problem | undefined {
  const timed = others.filter(({ aheadMs }) => aheadMs !== undefined)
  const gapMs = Math.min(...timed.map(({ aheadMs }) => Math.abs(aheadMs!)))
  if (timed.length === 0 || gapMs < CLOCK_WARNING_MS) return undefined
  const nearest = timed.find(({ aheadMs }) => Math.abs(aheadMs!) === gapMs)!
  const direction = nearest.aheadMs! < 0 ? 'ahead of' : 'behind'
  const isRisk = gapMs > MAX_SKEW_MS
  const other = timed.length === 1 ? `the clock of ${nearest.name}` : 'the clocks of the other hubs'
  const effect = gapMs >= CLOCK_RISK_MS ? ', so the servers may refuse their certificates' : ''
  return {
    key: 'clock',
    check: 'clock',
    cause: `the hub's clock is ${roughly(gapMs)} ${direction} ${other}${effect}`,
    remedy: 'synchronize the clocks of all hubs, for example with NTP',
    harm: gapMs >= CLOCK_RISK_MS || isClockOutvoted(others) ? Harm.clock : Harm.none,
    isRisk,
    graceMs: 3_000,
  }
}

/** Rounds a duration, so that the text of a problem does not change with each measurement. */
function roughly(ms: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 }
  const [unit, unitMs] = Object.entries(units).find(([, each]) => ms >= 0.99 * each) ?? []
  if (unitMs === undefined) return `more than ${CLOCK_WARNING_MS / 1_000} s`
  const count = Math.round(ms / unitMs)
  return `about ${count} ${unit}${count === 1 ? '' : 's'}`
}

function disk(facts: Facts): Problem | undefined {
  if (facts.disk === undefined) return undefined
  return {
    ...DISK_PROBLEMS[facts.disk],
    key: 'disk',
    check: 'disk',
    harm: Harm.disk,
    isRisk: true,
    graceMs: 0,
  }
}

export function isDiskSlow(facts: Facts): boolean {
  return facts.disk === 'slow' || facts.disk === 'stuck'
}

function server(facts: Facts): Problem | undefined {
  const common = { key: 'server', check: 'quorum', harm: Harm.none, isRisk: true, graceMs: 0 } as const
  if (facts.server?.isSilent === true)
    return {
      ...common,
      cause: "the hub's ZooKeeper does not answer, and may be frozen",
      remedy:
        "wait, because the hub restarts it after 30 s; if this repeats, check the machine's memory and CPU",
    }
  if (facts.server?.handshakeFailure === undefined) return undefined
  return {
    ...common,
    cause: `the hub's ZooKeeper fails a TLS handshake, so it cannot take part in an election (${facts.server.handshakeFailure})`,
    remedy:
      'wait, because the hub makes it reload its certificate; if the problem stays, read the logs of that hub',
  }
}

/** Each hub holds all znodes, so no other hub has more room. */
function memory({ isMemoryFull }: Facts): Problem | undefined {
  if (!isMemoryFull) return undefined
  return {
    key: 'memory',
    check: 'memory',
    cause: "the hub's memory is nearly full",
    remedy: 'let the queues drain, delete jobs or znodes, or give each hub more memory',
    harm: Harm.none,
    isRisk: false,
    graceMs: 0,
  }
}

/** A server without a quorum does not listen on this port. So a refusal points to a firewall only if the elections have no result. */
function quorumPort({ hasQuorum, phase, peers: others }: Facts): Problem | undefined {
  const running = others.filter(peer => peer.failure === undefined && peer.quorumPort !== undefined)
  if (hasQuorum || running.length === 0 || running.some(peer => peer.quorumPort!.isOpen)) return undefined
  // A peer with a quorum follows the third hub.
  const { report } = running[0]!
  if (running.length === 1 && report !== undefined && (report.harm & Harm.out) === 0) return undefined
  const ports = running.map(peer => `port ${peer.quorumPort!.port} of the hub ${peer.name}`)
  return {
    key: 'quorum port',
    check: 'peer',
    cause: `the hub's server finds no leader to follow, and cannot connect to ${ports.join(' or to ')}`,
    remedy:
      "open that port between all hubs in both directions; if it is open, read the logs of the hubs' ZooKeeper",
    harm: Harm.none,
    isRisk: true,
    graceMs: phase === 'starting' ? 30_000 : 10_000,
  }
}

function quorum({ hasQuorum, phase, kind }: Facts): Problem | undefined {
  if (hasQuorum || kind === 'single') return undefined
  return {
    key: 'quorum',
    check: 'quorum',
    cause: 'the hub reaches no majority of the servers',
    remedy:
      kind === 'peer'
        ? 'solve its other problems first; then check that two hubs run, and that the ports between the hubs are open'
        : "run 'conclave doctor' with the servers of --connect",
    harm: Harm.out,
    isRisk: true,
    graceMs: phase === 'starting' ? 20_000 : 0,
  }
}

function store({ node, kind }: Facts): Problem | undefined {
  if (node?.storeFailure === undefined) return undefined
  const { reason, isForeign } = node.storeFailure
  const common = { key: 'store', check: 'store', harm: Harm.store, isRisk: true, graceMs: 0 } as const
  if (!isForeign)
    return {
      ...common,
      cause: `the hub cannot use the store: ${reason}`,
      remedy: 'bring the store back, and check the mount or the credentials on this machine',
    }
  return {
    ...common,
    cause: `the hub does not see the cluster's store, so it cannot lead: ${reason}`,
    remedy: FOREIGN_STORE_REMEDIES[kind],
  }
}

function copies({ node, hasQuorum, peers: others }: Facts): Problem | undefined {
  const { singles = 0, whyUnknown } = node?.copies ?? {}
  const common = { check: 'disk', harm: Harm.none, isRisk: true } as const
  if (singles > 0)
    return {
      ...common,
      key: 'single copies',
      cause: `${singles} large ${singles === 1 ? 'value has' : 'values have'} only one copy`,
      remedy:
        'stop no hub until the hubs have made second copies; if the number does not fall, check their disks',
      graceMs: 0,
    }
  // A hub that is out of service is a problem already.
  if (whyUnknown === undefined || !hasQuorum || others.some(({ report }) => report?.state !== 'serving'))
    return undefined
  return {
    ...common,
    key: 'unknown copies',
    cause: `the hub cannot tell whether each large value has two copies: ${whyUnknown}`,
    remedy: 'check the disks of all hubs, and read their logs',
    graceMs: 15_000,
  }
}

function leader({ node, hasQuorum }: Facts): Problem | undefined {
  if (node === undefined || !hasQuorum) return undefined
  const common = { check: 'leader', harm: Harm.leader, isRisk: true } as const
  if (node.leader === undefined)
    return {
      ...common,
      key: 'no leader',
      cause: 'the hub knows no leader of the cluster',
      remedy: 'solve the other problems of the hubs, and read their logs',
      graceMs: 5_000,
    }
  const { nodeId, address, unreachable } = node.leader
  if (unreachable === undefined) return undefined
  return {
    ...common,
    key: `link to ${nodeId}`,
    lostLeader: nodeId,
    cause: `the hub cannot reach the cluster's leader at ${address}: ${unreachable}`,
    remedy: LINK_REMEDY,
    graceMs: 3_000,
  }
}

/** The two hubs that remain after a loss need each other, although they may exchange nothing now. */
function peers({ peers: others, node, hasQuorum }: Facts): Problem[] {
  return others.flatMap(peer => {
    const found = peerProblem(peer, hasQuorum ? node : undefined)
    if (found === undefined) return []
    return { ...found, key: peer.name, check: 'peer', about: peer.name, harm: Harm.none, isRisk: true }
  })
}

function peerProblem(
  { name, nodeId, failure, isMismatch, isUnresolved, handshakeFailure, closedPorts = [], report }: PeerFacts,
  node: Facts['node'],
): Pick<Problem, 'cause' | 'remedy' | 'graceMs'> | undefined {
  if (failure !== undefined && isUnresolved === true)
    return {
      cause: failure,
      remedy:
        'add that name to DNS or to /etc/hosts; where cloud-init manages that file, also add it to the template in /etc/cloud/templates',
      graceMs: 0,
    }
  if (failure !== undefined)
    return {
      cause: failure,
      remedy: isMismatch
        ? 'give all hubs the same secret, peers and release, and each hub its own --self'
        : 'start that hub or replace its machine, and open the ports between the hubs; stop no other hub until then',
      graceMs: 0,
    }
  if (closedPorts.length > 0)
    return {
      cause: `the server of the hub ${name} cannot be reached on port ${closedPorts.join(' and ')}`,
      remedy:
        'open the ports between the hubs in both directions; if they are open, read the log of that hub',
      graceMs: 5_000,
    }
  // A hub that doubts its own server knows the cause better.
  if (handshakeFailure !== undefined && report?.doubtsServer !== true)
    return {
      cause: `the server of the hub ${name} fails a TLS handshake, so it cannot take part in an election (${handshakeFailure})`,
      remedy: 'check the clocks and the network of both machines; if they are sound, restart that hub',
      graceMs: 10_000,
    }
  const spare = node?.spares.find(each => each.nodeId === nodeId)
  // The session of a hub's last run keeps its candidate for a while.
  if (spare?.unreachable !== undefined && report?.state !== 'starting')
    return {
      cause: `the hub ${name} could not serve as the leader, because it cannot be reached at ${spare.address}: ${spare.unreachable}`,
      remedy: LINK_REMEDY,
      graceMs: 5_000,
    }
  // A hub without a report is a candidate only with a quorum and the right store.
  if (report !== undefined || node?.candidates.includes(nodeId) !== false) return undefined
  return {
    cause: `the hub ${name} takes no part in the election`,
    remedy: 'read its log, and check its store, its disk and its clock',
    graceMs: 15_000,
  }
}
