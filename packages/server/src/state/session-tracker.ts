/** A session. It outlives its connections and, because it is in the log, the server process. */
export interface Session {
  readonly id: bigint
  /** The negotiated timeout. 0 while the session is being closed. */
  timeoutMs: number
  /**
   * The monotonic time at which the session expires if its client stays silent. Always a multiple of the
   * step.
   */
  expiresAtMs: number
  /** Whether the client has certainly received the password that this server assigned. */
  hasPassword: boolean
}

/**
 * Tracks when sessions expire. Expiry times are rounded up to whole steps. So most messages from a client
 * cost nothing, and all sessions of a step expire together. (Apache's `ExpiryQueue`)
 */
export class SessionTracker {
  readonly sessions = new Map<bigint, Session>()
  readonly #stepMs: number
  readonly #buckets = new Map<number, Set<Session>>()

  constructor(stepMs: number) {
    this.#stepMs = stepMs
  }

  /** When the next sessions expire if their clients stay silent. `Infinity` if there are no sessions. */
  get nextExpiryMs(): number {
    let nextMs = Infinity
    for (const expiresAtMs of this.#buckets.keys()) nextMs = Math.min(nextMs, expiresAtMs)
    return nextMs
  }

  /** Sessions by expiry time. */
  get byExpiry(): ReadonlyMap<number, ReadonlySet<Session>> {
    return this.#buckets
  }

  get(id: bigint): Session | undefined {
    return this.sessions.get(id)
  }

  /** Adds a session, or changes the timeout of an existing one. */
  add(id: bigint, timeoutMs: number, nowMs: number): Session {
    let session = this.sessions.get(id)
    if (session === undefined) {
      session = { id, timeoutMs, expiresAtMs: -1, hasPassword: false }
      this.sessions.set(id, session)
    }
    session.timeoutMs = timeoutMs
    this.touch(session, nowMs)
    return session
  }

  remove(id: bigint): void {
    const session = this.sessions.get(id)
    if (session === undefined) return
    this.sessions.delete(id)
    this.#leaveBucket(session)
  }

  /** Restarts the session's timeout, because the server has heard from its client. */
  touch(session: Session, nowMs: number): void {
    const expiresAtMs = this.#stepEnd(nowMs + session.timeoutMs)
    if (expiresAtMs <= session.expiresAtMs) return
    this.#leaveBucket(session)
    session.expiresAtMs = expiresAtMs
    let bucket = this.#buckets.get(expiresAtMs)
    if (bucket === undefined) this.#buckets.set(expiresAtMs, (bucket = new Set<Session>()))
    bucket.add(session)
  }

  /** Restarts the timeouts of all sessions, as after a start of the server. */
  touchAll(nowMs: number): void {
    for (const session of this.sessions.values()) {
      this.#leaveBucket(session)
      session.expiresAtMs = -1
      this.touch(session, nowMs)
    }
  }

  /**
   * Iterates over the overdue sessions without removing them. Sessions may be touched or removed meanwhile.
   */
  *expired(nowMs: number): Generator<Session> {
    for (const [expiresAtMs, bucket] of this.#buckets) if (expiresAtMs <= nowMs) yield* bucket
  }

  #leaveBucket(session: Session): void {
    const bucket = this.#buckets.get(session.expiresAtMs)
    if (bucket === undefined) return
    bucket.delete(session)
    if (bucket.size === 0) this.#buckets.delete(session.expiresAtMs)
  }

  #stepEnd(timeMs: number): number {
    return Math.ceil(timeMs / this.#stepMs) * this.#stepMs
  }
}
