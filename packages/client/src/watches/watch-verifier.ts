import type { Clock, Timer } from '@conclave/core'
import type { Stat } from '@conclave/protocol'
import { ZooKeeperError } from '../errors.ts'
import { NoAuthError } from '../server-errors.ts'

const ROUND_MS = 5_000
/** The reads of one source in a round. A larger source takes several rounds. */
const MAX_READS = 256

/** Gets the present state of a znode. Returns whether the belief was wrong. */
export type Comparison = (found: Stat | null | 'forbidden') => boolean | Promise<boolean>

/** Znodes whose state somebody believes to know. @internal */
export interface WatchedZnodes {
  paths(): Iterable<string>
  /** Called just before the read. */
  comparison(path: string): Comparison
}

interface Source {
  readonly znodes: WatchedZnodes
  readonly toWirePath: (path: string) => string
  /** The paths that the present pass has not read yet. */
  unread: string[]
  /** The zxid at the start of the last pass. Absent if another pass must follow anyway. */
  verifiedAt?: bigint | undefined
}

interface Server {
  stat(wirePath: string): Promise<Stat | null>
  lastZxid(): bigint
  takePingZxid(): bigint | undefined
}

/**
 * Finds changes whose events never came. A server drops the event of a znode that the client may not read at that moment, and
 * still spends the watch. Nothing tells the client, so it reads the stats of its watched znodes in turn. While nobody writes
 * to the servers, a round is at most one read.
 */
export class WatchVerifier {
  readonly #clock: Clock
  readonly #server: Server
  readonly #sources = new Set<Source>()
  /** Set from `start` to `stop`, also while its round runs. */
  #timer: Timer | undefined

  constructor(clock: Clock, server: Server) {
    this.#clock = clock
    this.#server = server
  }

  /** The returned function removes the znodes. */
  add(znodes: WatchedZnodes, toWirePath = (path: string): string => path): () => void {
    const source = { znodes, toWirePath, unread: [] }
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  start(): void {
    this.stop()
    const run = (): void => void this.#round().then(() => this.#timer === timer && this.start())
    const timer = (this.#timer = this.#clock.setTimer(ROUND_MS, run, { unref: true }))
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  async #round(): Promise<void> {
    const pingZxid = this.#server.takePingZxid()
    const newestZxid = (): bigint =>
      pingZxid !== undefined && pingZxid > this.#server.lastZxid() ? pingZxid : this.#server.lastZxid()
    let knowsZxid = pingZxid !== undefined
    for (const source of [...this.#sources]) {
      if (source.unread.length === 0) {
        const [first] = source.znodes.paths()
        if (first === undefined) continue
        // Only a reply tells whether anything was written.
        if (!knowsZxid && source.verifiedAt === newestZxid()) await this.#verify(source, first)
        knowsZxid = true
        if (source.verifiedAt === newestZxid()) continue
        source.verifiedAt = newestZxid()
        source.unread = [...new Set(source.znodes.paths())]
      }
      await Promise.all(source.unread.splice(-MAX_READS).map(path => this.#verify(source, path)))
    }
  }

  async #verify(source: Source, path: string): Promise<void> {
    const compare = source.znodes.comparison(path)
    try {
      const found = await this.#server.stat(source.toWirePath(path)).catch(forbiddenIfNoAuth)
      const wasWrong = this.#sources.has(source) && (await compare(found))
      // A new identity can give the right back without any write.
      if (wasWrong || found === 'forbidden') source.verifiedAt = undefined
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
      source.verifiedAt = undefined
    }
  }
}

function forbiddenIfNoAuth(error: unknown): 'forbidden' {
  if (error instanceof NoAuthError) return 'forbidden'
  throw error
}

/** By the platform object, of which each client has its own. */
export const verifiers: WeakMap<object, (znodes: WatchedZnodes) => () => void> = new WeakMap()

/**
 * Lets the client verify znodes that have no one-shot watch, until the returned function is called.
 *
 * @internal It is no method, because users would see a method.
 */
export function verifyWatched(
  { platform }: { readonly platform: object },
  znodes: WatchedZnodes,
): () => void {
  return verifiers.get(platform)?.(znodes) ?? (() => {})
}
