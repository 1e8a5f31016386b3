import { Permission, type Acl, type Stat } from '@conclave/client'
import { forShell } from '@conclave/core'
import {
  childPath,
  compareSequences,
  DEFAULT_MAX_FRAME_BYTES,
  parentPath,
  sequenceOf,
} from '@conclave/protocol'
import { hex } from '../../terminal/output.ts'
import { formatNumber, type Finding } from './finding.ts'

/** A znode as the walk through the tree has found it. */
export interface ObservedZnode {
  readonly path: string
  readonly stat: Pick<Stat, 'cversion' | 'dataLength' | 'ephemeralOwner' | 'numChildren'>
  /** The names of its children. Empty if this client may not read them. */
  readonly children: readonly string[]
  /** Absent if this client may not read it, or if only this user can connect to the server. */
  readonly acl?: readonly Acl[]
}

/** The sessions that watch a path, in the form of `ephemeralOwner`. */
export type Watchers = ReadonlyMap<string, ReadonlySet<bigint>>

/** A znode is reported when it passes this fraction of a limit. */
const NEAR = 0.9

/** Sequence numbers are signed 32-bit numbers. */
const MAX_SEQUENCE = 2 ** 31 - 1

/** Contenders for locks and elections of this library, Apache Curator and kazoo. */
const CONTENDER = /(?:-lock-|-latch-|-__READ__|-__WRIT__|__lock__|__rlock__)-?\d+$/

/** Candidates of this library and of Apache Curator's `LeaderLatch`. */
const CANDIDATE = /-latch-\d+$/

/** This many waiters that wake up together are a herd. */
const HERD = 3

const NO_ROOT: Finding = {
  check: 'chroot',
  where: '/',
  problem: 'The path behind the servers in --connect does not exist, so programs with this address fail.',
  advice: 'Create it (conclave zk create), or correct --connect.',
}

/** Whether some queue is long enough for a herd. Listing the watches is expensive for servers. */
export function mayHaveHerd(znodes: readonly ObservedZnode[]): boolean {
  return queuesIn(znodes).some(queue => queue.length >= HERD + 2)
}

/** Whether some contender waits for a lock. */
export function hasWaiters(znodes: readonly ObservedZnode[]): boolean {
  return queuesIn(znodes).some(([, second]) => second !== undefined && !CANDIDATE.test(second.path))
}

/** Finds problems in a tree, whose root is the first znode. */
export function znodeFindings(
  znodes: readonly ObservedZnode[],
  watchers: Watchers = new Map(),
): readonly Finding[] {
  if (znodes.length === 0) return [NO_ROOT]
  return [
    ...znodes.flatMap(znode => [...sizes(znode), ...sequences(znode), ...orphans(znode)]),
    ...queuesIn(znodes).flatMap(queue => [...doubles(queue), ...herds(queue, watchers)]),
    ...openZnodes(znodes),
  ]
}

function sizes({ path: where, stat, children }: ObservedZnode): readonly Finding[] {
  const listBytes = children.reduce((sum, name) => sum + Buffer.byteLength(name) + 4, 0)
  const limit = formatNumber(DEFAULT_MAX_FRAME_BYTES)
  const findings: Finding[] = []
  if (stat.dataLength > NEAR * DEFAULT_MAX_FRAME_BYTES) {
    findings.push({
      check: 'size',
      where,
      problem: `Its data has ${formatNumber(stat.dataLength)} bytes. Servers refuse requests above ${limit} bytes.`,
      advice: 'Store the data in a file or a database, and only its address in the znode.',
    })
  }
  if (listBytes > NEAR * DEFAULT_MAX_FRAME_BYTES) {
    findings.push({
      check: 'size',
      where,
      problem: `The list of its ${formatNumber(children.length)} children has ${formatNumber(listBytes)} bytes. Java clients refuse replies above ${limit} bytes.`,
      advice: 'Delete old children, or spread them over several parents.',
    })
  }
  return findings
}

function sequences({ path: where, stat }: ObservedZnode): readonly Finding[] {
  // Servers report twice the number of created children, minus the present ones, as a 32-bit number.
  const created = ((stat.cversion + stat.numChildren) >>> 0) / 2
  if (created < NEAR * MAX_SEQUENCE) return []
  return [
    {
      check: 'sequence',
      where,
      problem: `It has had ${formatNumber(created)} children. After ${formatNumber(MAX_SEQUENCE)}, sequence numbers become negative.`,
      advice: 'Stop the programs that use it, delete it, and create it again. Or give them another path.',
    },
  ]
}

function orphans({ path: where, stat }: ObservedZnode): readonly Finding[] {
  if (stat.ephemeralOwner !== 0n || !CONTENDER.test(where)) return []
  return [
    {
      check: 'orphan',
      where,
      problem:
        'It waits for a lock or an election, but belongs to no session. Nothing removes it, and others wait for it.',
      advice: `Delete it: conclave zk delete ${forShell(where)}`,
    },
  ]
}

/** The ephemeral sequential children of each znode, in their order. */
function queuesIn(znodes: readonly ObservedZnode[]): readonly (readonly ObservedZnode[])[] {
  const byPath = new Map(znodes.map(znode => [znode.path, znode]))
  return znodes.map(({ path, children }) =>
    children
      .flatMap(name => {
        const znode = byPath.get(childPath(path, name))
        const sequence = sequenceOf(name)
        const isContender = znode !== undefined && znode.stat.ephemeralOwner !== 0n
        return isContender && sequence !== undefined ? [{ znode, sequence }] : []
      })
      .sort((a, b) => compareSequences(a.sequence, b.sequence))
      .map(({ znode }) => znode),
  )
}

/**
 * Finds sessions with several candidates in an election. A lock may have several contenders of one session, because a
 * program can do several things at once.
 */
function doubles(queue: readonly ObservedZnode[]): readonly Finding[] {
  const sessions = new Set<bigint>()
  return queue.flatMap(({ path: where, stat: { ephemeralOwner: session } }) => {
    if (!CANDIDATE.test(where) || where.includes('/kept-for')) return []
    if (!sessions.has(session)) {
      sessions.add(session)
      return []
    }
    return [
      {
        check: 'orphan',
        where,
        problem: `Session ${hex(BigInt.asUintN(64, session))} has another candidate in this election. A program that missed the reply to its first attempt leaves such a znode behind, and it can win the election.`,
        advice: 'If the program should have only one candidate, restart it.',
      } as const,
    ]
  })
}

/** Finds waiters that watch the first contender instead of their predecessor. */
function herds(queue: readonly ObservedZnode[], watchers: Watchers): readonly Finding[] {
  const [first, , ...later] = queue
  // Candidates of `LeaderElection` may also watch their leader to know who leads.
  if (first === undefined || CANDIDATE.test(first.path)) return []
  const watched = (path: string, session: bigint): boolean => watchers.get(path)?.has(session) === true
  const herd = later.filter(
    ({ stat: { ephemeralOwner: session } }) =>
      watched(first.path, session) &&
      queue.every(({ path }) => path === first.path || !watched(path, session)),
  )
  if (herd.length < HERD) return []
  return [
    {
      check: 'herd',
      where: first.path,
      problem: `${formatNumber(herd.length)} waiters behind the next one watch it. All of them wake up when it goes, but only one can continue.`,
      advice: 'Let each waiter watch only the znode directly before its own, as Lock and LeaderElection do.',
    },
  ]
}

/** Reports the roots of world-writable subtrees. Siblings share one finding. */
function openZnodes(znodes: readonly ObservedZnode[]): readonly Finding[] {
  // Every server creates the root with an open access list.
  const open = new Map(
    znodes.filter(each => each.path !== '/' && isOpen(each)).map(each => [each.path, each]),
  )
  const topsByParent = new Map<string, string[]>()
  for (const { path, stat, children } of open.values()) {
    const parent = parentPath(path)
    if (open.has(parent)) continue
    // Programs with different identities share such a folder. Their own znodes in it are protected.
    const isShared = children.length > 0 && !children.some(name => open.has(childPath(path, name)))
    if (isShared && stat.dataLength === 0) continue
    const tops = topsByParent.get(parent)
    if (tops === undefined) topsByParent.set(parent, [path])
    else tops.push(path)
  }
  return [...topsByParent].map(([parent, [first = '', ...others]]) => ({
    check: 'acl',
    where: others.length === 0 ? first : parent,
    problem:
      others.length === 0
        ? 'Everybody who can connect can change it.'
        : `Everybody who can connect can change ${formatNumber(others.length + 1)} of its children, such as ${first}.`,
    advice: `If only your programs need it, restrict it to their identity: conclave zk --client-config FILE setAcl -R ${forShell(first)} auth::cdrwa`,
  }))
}

function isOpen({ acl = [] }: ObservedZnode): boolean {
  return acl.some(
    ({ scheme, id, perms }) => scheme === 'world' && id === 'anyone' && (perms & ~Permission.read) !== 0,
  )
}
