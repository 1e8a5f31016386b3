import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { ConnectionLossError, ZooKeeper } from '@conclave/client'
import { EmbeddedServerProcess, eventually, leakGuard } from '@conclave/testing'
import { expect, test } from 'vitest'

const ROUNDS = 4
const WRITERS = 3
/** The minimum number of acknowledged writes in each round. */
const WRITES = 200
/** Number of requests in flight per writer, so that every kill interrupts some. */
const PIPELINED = 16
/** A low number, so that kills also interrupt snapshots and new log files. */
const SNAP_COUNT = 300
/** The smallest log files that are filled with zeros, in KB. */
const FILLED_KB = 1024

const LOADS = [
  { what: 'small batches', dataBytes: 10, snapCount: SNAP_COUNT },
  { what: 'batches for the thread of the log', dataBytes: 10_000, snapCount: SNAP_COUNT },
  { what: 'logs that are filled before', dataBytes: 300, snapCount: 1_000_000 },
]

/** Creates pairs of znodes in transactions, and records the acknowledged ones. */
class Writer {
  readonly #zk: ZooKeeper
  readonly #name: string
  readonly #dataBytes: number
  readonly acknowledged: string[] = []
  readonly attempted = new Set<string>()
  readonly failures: unknown[] = []
  #next = 0
  #isStopped = false

  constructor(zk: ZooKeeper, name: string, dataBytes: number) {
    this.#zk = zk
    this.#name = name
    this.#dataBytes = dataBytes
  }

  /**
   * Writes until `stop`. Records failures, which are normal for all writes in flight when the server dies.
   */
  async write(): Promise<void> {
    this.#isStopped = false
    await Promise.all(Array.from({ length: PIPELINED }, () => this.#writeInTurn()))
  }

  stop(): void {
    this.#isStopped = true
  }

  async #writeInTurn(): Promise<void> {
    while (!this.#isStopped) {
      const name = `${this.#name}-${this.#next++}`
      this.attempted.add(name)
      const data = name.padEnd(this.#dataBytes)
      try {
        await this.#zk.multi([
          { op: 'create', path: `/left/${name}`, data },
          { op: 'create', path: `/right/${name}`, data },
        ])
        this.acknowledged.push(name)
      } catch (error) {
        this.failures.push(error)
      }
    }
  }
}

function threadCount({ pid }: EmbeddedServerProcess): number {
  return readdirSync(`/proc/${pid}/task`).length
}

function logCount({ dataDir }: EmbeddedServerProcess): number {
  return readdirSync(join(dataDir, 'version-2')).filter(name => name.startsWith('log.')).length
}

test.each(LOADS)(
  'durability - whatever was acknowledged is there after SIGKILL, whole, and nothing else ($what)',
  async ({ dataBytes, snapCount }) => {
    const assertClean = leakGuard()
    const server = await EmbeddedServerProcess.start({ snapCount, settings: { preAllocSize: FILLED_KB } })
    const clients = await Promise.all(
      Array.from({ length: WRITERS }, () =>
        ZooKeeper.connect(server.connectString, { establishTimeoutMs: 30_000 }),
      ),
    )
    const reader = clients[0]!
    const sessions = clients.map(({ session }) => session.sessionId)
    await reader.create('/left')
    await reader.create('/right')
    const writers = clients.map((zk, index) => new Writer(zk, `${index}`, dataBytes))
    const acknowledged = (): string[] => writers.flatMap(writer => writer.acknowledged)
    const threadsBefore = threadCount(server)
    let lastZxid = 0n

    for (let round = 1; round <= ROUNDS; round++) {
      const writing = writers.map(writer => writer.write())
      if (snapCount > SNAP_COUNT) {
        // The first write after a start begins an unfilled log. The server fills the next log in the background.
        await reader.setData('/left', '')
        const logsBefore = logCount(server)
        await eventually(() => logCount(server) > logsBefore, { everyMs: 1, what: 'a filled log' })
      }
      const goal = acknowledged().length + WRITES + 37 * round
      await eventually(() => acknowledged().length >= goal, { everyMs: 1, what: 'the writes of the round' })
      expect(threadCount(server) - threadsBefore).toBe(dataBytes > 1_000 ? 1 : 0)
      await server.kill()
      for (const writer of writers) writer.stop()
      await server.restart()
      await Promise.all(writing)

      const left = (await reader.getChildren('/left')).children
      const { children: right, stat } = await reader.getChildren('/right')
      expect([...left].sort()).toEqual([...right].sort())
      const present = new Set(left)
      expect(acknowledged().filter(name => !present.has(name))).toEqual([])
      expect(left.filter(name => !writers.some(writer => writer.attempted.has(name)))).toEqual([])
      expect(stat.pzxid).toBeGreaterThan(lastZxid)
      lastZxid = stat.pzxid
    }

    for (const failure of writers.flatMap(({ failures }) => failures)) {
      expect(failure).toBeInstanceOf(ConnectionLossError)
    }
    // The sessions have survived all restarts.
    await Promise.all(clients.map(zk => zk.sync()))
    expect(clients.map(({ session }) => session.sessionId)).toEqual(sessions)
    await Promise.all(clients.map(zk => zk.close()))
    await server.close()
    await assertClean()
  },
)
