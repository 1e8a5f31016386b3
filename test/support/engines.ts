import type { Endpoint } from '@conclave/core'
import { ZooKeeper, type ConnectOptions } from '@conclave/client'
import { ApacheZooKeeper, EmbeddedServerProcess, leakGuard } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, describe, vi } from 'vitest'
import { debianZooKeeper } from '../../scripts/zookeeper.mjs'

/** What tests can do with every kind of server. */
export interface RunningServer extends AsyncDisposable {
  readonly endpoint: Endpoint
  readonly connectString: string
  readonly dataDir: string
  readonly pid: number
  stop(): Promise<void>
  kill(): Promise<void>
  restart(): Promise<void>
  close(): Promise<void>
}

export interface EngineOptions {
  readonly dataDir?: string
  /** Sessions last 2 to 20 ticks. */
  readonly tickTimeMs?: number
  /** Other settings of a `zoo.cfg`. */
  readonly settings?: Readonly<Record<string, string | number>>
}

/** Longer than any test. On a busy machine, a restart of the server takes longer than the usual maximum of 20 ticks. */
export const LONG_SESSION = { sessionTimeoutMs: 600_000 }

/** A server that speaks ZooKeeper's protocol. */
export interface Engine {
  readonly name: string
  /** Tags for every test that uses this server. */
  readonly tags: string[]
  start(options?: EngineOptions): Promise<RunningServer>
}

export const embeddedServer: Engine = {
  name: 'embedded server',
  tags: [],
  start: options => EmbeddedServerProcess.start(options),
}

export const apacheZooKeeper: Engine = {
  name: 'Apache ZooKeeper',
  tags: ['apache-zookeeper'],
  start: options => ApacheZooKeeper.start(options),
}

/** The older release that existing ensembles have. */
const debianEngine: Engine = {
  name: "Debian's ZooKeeper",
  tags: ['debian-zookeeper'],
  start(options) {
    vi.stubEnv('CONCLAVE_ZOOKEEPER_HOME', debianZooKeeper)
    return ApacheZooKeeper.start(options).finally(() => vi.unstubAllEnvs())
  },
}

export const engines: readonly Engine[] = [embeddedServer, apacheZooKeeper]

/** The server and the clients of a test suite. */
export class EngineFixture {
  readonly engine: Engine
  readonly #clients: ZooKeeper[] = []
  #server: RunningServer | undefined
  #testCount = 0

  constructor(engine: Engine) {
    this.engine = engine
  }

  /** The server of the whole suite. Its ticks have half a second, so that sessions can expire soon. */
  get server(): RunningServer {
    if (this.#server === undefined) throw new Error('there is a server only while tests run')
    return this.#server
  }

  /** The connect string with a separate chroot for each test. */
  get connectString(): string {
    return `${this.server.connectString}/test-${this.#testCount}`
  }

  /** Connects a client with the test's chroot. It is closed after the test. */
  async connect(options: ConnectOptions = {}): Promise<ZooKeeper> {
    const zk = await ZooKeeper.connect(this.connectString, options)
    this.#clients.push(zk)
    return zk
  }

  /** Connects a client that sees the whole tree. */
  async connectToRoot(options: ConnectOptions = {}): Promise<ZooKeeper> {
    const zk = await ZooKeeper.connect(this.server.connectString, options)
    this.#clients.push(zk)
    return zk
  }

  async startServer(): Promise<void> {
    const settings = { maxSessionTimeout: LONG_SESSION.sessionTimeoutMs }
    this.#server = await this.engine.start({ tickTimeMs: 500, settings })
  }

  async stopServer(): Promise<void> {
    await this.#server?.close()
  }

  async beginTest(): Promise<void> {
    this.#testCount++
    await using zk = await ZooKeeper.connect(this.server.connectString)
    await zk.create(`/test-${this.#testCount}`)
  }

  async endTest(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(zk => zk.close()))
  }
}

type Suite = (fixture: EngineFixture) => void

/** Runs one suite against each engine. */
export function describeEachEngine(title: string, suite: Suite): void {
  describeOn(engines, title, suite)
}

/** Runs one suite against each engine, and against Debian's ZooKeeper. */
export function describeEachRelease(title: string, suite: Suite): void {
  describeOn([...engines, debianEngine], title, suite)
}

function describeOn(chosen: readonly Engine[], title: string, suite: Suite): void {
  for (const engine of chosen) {
    describe(`${title}, on ${engine.name}`, { tags: engine.tags }, () => {
      const fixture = new EngineFixture(engine)
      let assertClean: () => Promise<void>
      beforeAll(async () => {
        assertClean = leakGuard()
        await fixture.startServer()
      })
      beforeEach(() => fixture.beginTest())
      afterEach(() => fixture.endTest())
      afterAll(async () => {
        await fixture.stopServer()
        await assertClean()
      })
      suite(fixture)
    })
  }
}
