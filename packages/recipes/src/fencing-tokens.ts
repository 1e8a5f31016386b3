import { NodeExistsError, NoNodeError, READ_ACL, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import {
  childPath,
  decodeTokenOffset,
  encodeTokenOffset,
  raisedTokenOffset,
  TOKEN_OFFSET_PATH,
  type TokenOffset,
} from '@conclave/protocol'
import { tokenHistoryOf, type TokenHistory } from './token-history.ts'

/** A cluster takes the tokens that users see from its own counter, and compares those of its election with zxids. */
const CLUSTERS = '/conclave/'

interface StoredOffset extends TokenOffset {
  readonly mzxid: bigint
}

const NO_OFFSET: StoredOffset = { offset: 0n, before: 0n, mzxid: 0n }

/** One read serves all leases of a session, until a watch reports a change. */
const OFFSETS = new WeakMap<ZooKeeper, Promise<StoredOffset>>()

/**
 * Returns the fencing token of the write with this zxid, for the lock or the election at `path`. Call it after the reply that
 * showed the zxid: the event of an earlier change of the offset has arrived by then.
 *
 * @internal
 */
export async function fencingTokenOf(zk: ZooKeeper, path: string, zxid: bigint): Promise<bigint> {
  const { offset, before, mzxid } = await offsetFor(zk, path)
  const token = zxid + (zxid > mzxid ? offset : before)
  historyFor(zk, path)?.onSeen(token)
  return token
}

/** Like `fencingTokenOf`, for a write that this session has just made. It notices if the tokens have gone back. */
export async function newFencingToken(zk: ZooKeeper, path: string, zxid: bigint): Promise<bigint> {
  const token = await fencingTokenOf(zk, path, zxid)
  historyFor(zk, path)?.onWritten(path, token)
  return token
}

/** Returns `undefined` for a cluster's own elections, whose tokens have no offset. */
export function historyFor(zk: ZooKeeper, path: string): TokenHistory | undefined {
  return path.startsWith(CLUSTERS) ? undefined : tokenHistoryOf(zk)
}

/** Whether the data of these servers have come from other servers, so that the zxids have begun again. @internal */
export async function hasRaisedTokens(zk: ZooKeeper): Promise<boolean> {
  return (await offsetFor(zk, '/')).offset > 0n
}

/** Saves `fencingTokenOf` a round trip. */
export function prefetchTokenOffset(zk: ZooKeeper, path: string): void {
  void offsetFor(zk, path)
}

function offsetFor(zk: ZooKeeper, path: string): StoredOffset | Promise<StoredOffset> {
  if (path.startsWith(CLUSTERS)) return NO_OFFSET
  let reading = OFFSETS.get(zk)
  if (reading === undefined) {
    const forget = (): void => void (OFFSETS.get(zk) === reading && OFFSETS.delete(zk))
    reading = readOffset(zk, forget)
    reading.catch(forget)
    OFFSETS.set(zk, reading)
  }
  return reading
}

async function readOffset(zk: ZooKeeper, watch: () => void): Promise<StoredOffset> {
  try {
    if ((await zk.exists(TOKEN_OFFSET_PATH, { watch })) === null) return NO_OFFSET
    const { data, stat } = await zk.getData(TOKEN_OFFSET_PATH)
    return { ...decodeTokenOffset(data), mzxid: stat.mzxid }
  } catch (error) {
    if (error instanceof NoNodeError) return NO_OFFSET
    throw error
  }
}

/**
 * Puts the tokens of all later locks and elections on these servers above `above`, and above the tokens that any servers have given
 * out so far. Resolves to a number below the next token.
 *
 * @internal
 */
export async function raiseFencingTokens(
  zk: ZooKeeper,
  {
    above = 0n,
    signal,
  }: { readonly above?: bigint | undefined; readonly signal?: AbortSignal | undefined } = {},
): Promise<bigint> {
  const path = TOKEN_OFFSET_PATH
  for (;;) {
    try {
      await zk.create(path, null, { acl: [...zk.acl, ...READ_ACL], signal }).catch((error: unknown) => {
        if (!(error instanceof NodeExistsError)) throw error
      })
      const { data, stat } = await zk.getData(path, { signal })
      const before = decodeTokenOffset(data).offset
      const write = (offset: bigint, expectedVersion: number): ReturnType<ZooKeeper['setData']> =>
        zk.setData(path, encodeTokenOffset({ offset, before }), { expectedVersion, signal })
      // Only a write tells the zxid and the time of the servers.
      const { mzxid: zxid, mtime, version } = await write(before, stat.version)
      const nowMs = Math.max(mtime, zk.platform.clock.wallMs())
      const offset = raisedTokenOffset(before, { zxid, nowMs, above })
      return (await write(offset, version)).mzxid + offset
    } catch (error) {
      if (codeOf(error) !== 'BAD_VERSION') throw error
    }
  }
}

/**
 * Whether these servers have a znode from before this time. Otherwise they are new or wiped, and their zxids have begun again.
 * A missing chroot tells nothing about the servers, which may well be in use.
 *
 * @internal
 */
export async function hasZnodesFrom(zk: ZooKeeper, atMs: number): Promise<boolean> {
  try {
    const { children } = await zk.getChildren('/')
    for (const path of ['/', ...children.map(name => childPath('/', name))]) {
      // The servers' own znodes have the time 0.
      const { ctime = 0 } = (await zk.exists(path)) ?? {}
      if (ctime > 0 && ctime <= atMs) return true
    }
    return false
  } catch (error) {
    if (error instanceof NoNodeError || codeOf(error) === 'NO_AUTH') return true
    throw error
  }
}
