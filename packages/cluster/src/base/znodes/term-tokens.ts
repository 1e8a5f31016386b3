import { MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { isRecord, parseJson } from '@conclave/core'
import { DeposedError } from './apply-fenced.ts'
import { numberAt, reserveNumbers } from './counter.ts'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from './layout.ts'
import type { Office } from './office.ts'
import { untilAnswered } from './until-answered.ts'

/** A term needs at most one token for each of its writes. It reserves the next range when half of this one is used. */
const TOKENS_PER_RANGE = 10_000

/**
 * The fencing tokens that workers and users see during one term. Inside the leader, zxids order the attempts. But zxids begin
 * again on other servers, so tokens come from the cluster's counter.
 */
export interface TermTokens {
  /** The leader's own token. */
  readonly first: bigint
  /** Returns a token above those of all attempts that were assigned before the write with this zxid. */
  after(zxid: bigint): bigint
}

/** The content of `layout.leaderToken`: the token of the leader that was elected at this zxid. */
export interface PublishedToken {
  readonly zxid: bigint
  readonly token: bigint
}

export function decodePublishedToken(data: Uint8Array | null): PublishedToken | undefined {
  const value = parseJson(data)
  if (!isRecord(value)) return undefined
  const [zxid, token] = [value['zxid'], value['token']].map(each => /^\d+$/.exec(String(each))?.[0])
  return zxid === undefined || token === undefined ? undefined : { zxid: BigInt(zxid), token: BigInt(token) }
}

export async function readPublishedToken(
  zk: ZooKeeper,
  { leaderToken }: ClusterLayout,
): Promise<PublishedToken | undefined> {
  const znode = await zk.getData(leaderToken).catch(ignoring('NO_NODE'))
  return znode && decodePublishedToken(znode.data)
}

export interface TokenOptions extends ClusterZnodes {
  readonly lease: Office
  /** Whether the term begins with an election. Other processes then observe its token. */
  readonly isElected: boolean
}

/** Takes the tokens for a term that has just begun. Throws `DeposedError`. */
export async function takeTokens(options: TokenOptions): Promise<TermTokens> {
  const { zk, layout, lease, isElected } = options
  const zxid = lease.fencingToken
  const take = async (): Promise<TermTokens> => {
    const [published, ...stats] = await Promise.all([
      zk.exists(layout.leaderToken),
      zk.exists(lease.path),
      zk.exists(layout.election),
    ])
    const fenced = (token: number): TransactionOp[] => {
      const data = JSON.stringify({ zxid: String(zxid), token: String(token) })
      const op = published === null ? 'create' : 'setData'
      return isElected ? [lease.check, { op, path: layout.leaderToken, data }] : [lease.check]
    }
    // Earlier terms may have used zxids as tokens, and tokens must only rise.
    const floor = Math.max(Number(zxid) + 1, ...stats.map(stat => numberAt(stat?.mtime ?? 0)))
    const first = await reserveNumbers(zk, layout, { count: TOKENS_PER_RANGE, floor, alongWith: fenced })
    return new CountedTokens(options, first)
  }
  try {
    return await untilAnswered(zk, take, lease.signal)
  } catch (error) {
    throw (error instanceof MultiError && error.index === 1) || lease.signal.aborted
      ? new DeposedError(error)
      : error
  }
}

class CountedTokens implements TermTokens {
  readonly first: bigint
  readonly #options: TokenOptions
  #highestZxid: bigint
  #token: number
  #last: number
  #isReserving = false

  constructor(options: TokenOptions, first: number) {
    this.first = BigInt(first)
    this.#options = options
    this.#highestZxid = options.lease.fencingToken
    this.#token = first
    this.#last = first + TOKENS_PER_RANGE - 1
  }

  after(zxid: bigint): bigint {
    if (zxid <= this.#options.lease.fencingToken) return this.first
    if (zxid > this.#highestZxid) {
      this.#highestZxid = zxid
      this.#token = Math.min(this.#token + 1, this.#last)
      if (this.#last - this.#token < TOKENS_PER_RANGE / 2 && !this.#isReserving) void this.#reserve()
    }
    return BigInt(this.#token)
  }

  async #reserve(): Promise<void> {
    const { zk, layout, lease } = this.#options
    const reservation = { count: TOKENS_PER_RANGE, floor: this.#last + 1, alongWith: () => [lease.check] }
    this.#isReserving = true
    try {
      this.#token = await untilAnswered(zk, () => reserveNumbers(zk, layout, reservation), lease.signal)
      this.#last = this.#token + TOKENS_PER_RANGE - 1
    } catch {
      // The next token tries again. A deposed leader needs no more tokens.
    }
    this.#isReserving = false
  }
}
