// @module-tag apache-zookeeper

import { messageOf } from '@conclave/core'
import { closeSession, ping } from '@conclave/protocol'
import { ApacheZooKeeper, EmbeddedServerProcess, RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'
import { FIRST_SEED } from '../../support/seeds.ts'
import type { RunningServer } from '../../support/engines.ts'
import { comparable, comparableEvents } from './comparison.ts'
import { RandomOperations, SeededRandom, type RandomOperation } from './random-operations.ts'

const SESSIONS = 3
/** `Infinity` means until the servers differ. */
const COUNT = Number(process.env['CONCLAVE_OPERATIONS'] ?? 1_500)
/** Number of operations between two comparisons of the events. */
const EVENTS_EVERY = 1_000
/** Number of operations between two disturbances. */
const CALM = 250
const TIMEOUT_MS = 40_000
/** Each server deletes unused containers by its own clock. It must not do that during a comparison. */
const LATE = { 'znode.container.checkIntervalMs': String(2 ** 31 - 1) }

type Disturbance = 'reconnect' | 'newSession' | 'wrongPassword' | 'restart'
const DISTURBANCES: readonly Disturbance[] = ['reconnect', 'newSession', 'wrongPassword', 'restart']

/** A server with the test's sessions. */
class Side {
  readonly server: RunningServer
  sessions: RawSession[] = []
  /** All connections so far. */
  readonly all: RawSession[] = []

  constructor(server: RunningServer) {
    this.server = server
  }

  async open(): Promise<void> {
    for (let i = 0; i < SESSIONS; i++) await this.#connect(i)
  }

  async #connect(i: number, old?: RawSession): Promise<void> {
    const { endpoint } = this.server
    const session = await RawSession.connect(endpoint, { timeoutMs: TIMEOUT_MS, ...old?.granted })
    this.sessions[i] = session
    this.all.push(session)
  }

  /** Returns the server's reply to an operation as text, or the error if it closes the connection. */
  async run({ session, operation, request }: RandomOperation): Promise<string> {
    try {
      return comparable(await this.sessions[session]!.call(operation, request), this.sessions)
    } catch (error) {
      return messageOf(error)
    }
  }

  /** Returns a comparable description of the result. */
  async disturb(kind: Disturbance, i: number): Promise<string> {
    const session = this.sessions[i]!
    switch (kind) {
      case 'reconnect':
        await this.#connect(i, session)
        await session.ended
        return `granted ${this.sessions[i]!.granted.timeoutMs}`
      case 'newSession': {
        const { zxid, errorCode } = await session.call(closeSession, undefined)
        await session.ended
        await this.#connect(i)
        return `closed ${zxid} ${errorCode}`
      }
      case 'wrongPassword': {
        const { sessionId } = session
        const refused = await RawSession.connect(this.server.endpoint, {
          sessionId,
          password: Buffer.alloc(16, 1),
        })
        await refused.ended
        // Apache's server has ended this connection. The embedded one leaves it to its owner.
        await session.close()
        await this.#connect(i, session)
        return `refused ${refused.granted.timeoutMs} ${refused.sessionId}`
      }
      case 'restart':
        await this.server.kill()
        await this.server.restart()
        for (const [at, old] of this.sessions.entries()) await this.#connect(at, old)
        return 'restarted'
    }
  }

  /**
   * Returns the events of all sessions since the last call. After the reply to a ping, all earlier events
   * have arrived.
   */
  async takeEvents(): Promise<string[][]> {
    await Promise.all(this.sessions.map(session => session.call(ping, undefined).catch(() => undefined)))
    return this.all
      .splice(0, Infinity, ...this.sessions)
      .map(({ events }) => comparableEvents(events.splice(0)))
  }

  async close(): Promise<void> {
    for (const session of this.sessions) await session.close()
  }
}

// Apache's server recounts quotas after a restart, but the embedded one only when it reads a snapshot. So do
// not test both together.
test.each([
  { what: 'with reconnects and restarts', calm: CALM, quotas: false },
  { what: 'with quotas', calm: Infinity, quotas: true },
])(
  `differential - Apache ZooKeeper and the embedded server answer alike, $what (seed ${FIRST_SEED})`,
  async ({ calm, quotas }) => {
    await using apache = await ApacheZooKeeper.start({ systemProperties: LATE })
    await using embedded = await EmbeddedServerProcess.start({ settings: LATE })
    const sides = [new Side(apache), new Side(embedded)] as const
    await Promise.all(sides.map(side => side.open()))
    const operations = new RandomOperations(FIRST_SEED, SESSIONS, { quotas })
    const random = new SeededRandom(FIRST_SEED + 1)
    for (let i = 1; i <= COUNT; i++) {
      const operation = operations.next()
      const [expected, actual] = await Promise.all(sides.map(side => side.run(operation)))
      expect(actual, `seed ${FIRST_SEED}, operation ${i}: ${describe(operation)}`).toBe(expected)
      if (i % EVENTS_EVERY === 0 || i === COUNT) {
        const [theirs, ours] = await Promise.all(sides.map(side => side.takeEvents()))
        expect(ours, `seed ${FIRST_SEED}, events up to operation ${i}`).toEqual(theirs)
        if (COUNT === Infinity) process.stdout.write(`seed ${FIRST_SEED}: ${i} operations alike\n`)
      }
      if (i % calm !== 0) continue
      const kind = random.pick(DISTURBANCES)
      const which = random.below(SESSIONS)
      const [first, second] = await Promise.all(sides.map(side => side.disturb(kind, which)))
      expect(second, `seed ${FIRST_SEED}, ${kind} of session ${which} after operation ${i}`).toBe(first)
    }
    await Promise.all(sides.map(side => side.close()))
  },
  COUNT === Infinity ? 2 ** 31 - 1 : 600_000,
)

function describe({ session, operation, request }: RandomOperation): string {
  const text = JSON.stringify(request, (_, value: unknown) =>
    typeof value === 'bigint' ? Number(value) : value,
  )
  return `session ${session} ${operation.name} ${text}`
}
