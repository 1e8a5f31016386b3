import { env, stdout } from 'node:process'
import { format } from 'node:util'
import { deferred, nodeClock, nodeDisk, realClock, sleep } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'
import { seededRandom, SimulatedDisk, SimulatedNetwork, SimulatedProcess } from '@conclave/testing'
import { resolveConnection } from '../../../src/connect/options.ts'
import { connectToServers } from '../../../src/node/connect-to-servers.ts'
import { startNode } from '../../../src/node/node.ts'
import { resolveJoin } from '../../../src/node/worker/options.ts'
import { MemoryStore } from '../memory-store.ts'
import { EagerClock } from './eager-clock.ts'
import { PausableProcess, type OnRequest } from './pausable-process.ts'
import { hosts } from './virtual-thread.ts'

/** Longer than all waits of a story together. */
const PATIENCE_MS = 900_000
const SESSION_MS = 10_000
const PASS =
  (_process: string): OnRequest =>
  (_request, send) =>
    send()

/** A schedule's times are its period in milliseconds. */
const cron = (times: string) => ({ next: (ms: number) => (Math.floor(ms / +times) + 1) * +times })

/** A server, a store, and processes that use the public API, all in virtual time. Each process has a host of its own. */
export class World implements AsyncDisposable {
  readonly clock = new EagerClock()
  readonly network = new SimulatedNetwork()
  readonly random = seededRandom(1)
  readonly store = new MemoryStore(this.clock)
  readonly disk = new SimulatedDisk()
  readonly processes = new Map<string, PausableProcess>()
  /** Resolves after the pause and the sweeps that follow it. */
  readonly finale = deferred()
  isFinale = false
  onRequest = PASS
  /** The code of threads has no `Platform`. */
  readonly #originals = [realClock, nodeClock, nodeDisk].map(each => [each, { ...each }] as const)
  readonly #members: { close(): Promise<void> }[] = []
  #server: EmbeddedServer | undefined

  private constructor() {
    for (const [port] of this.#originals) {
      const virtual = port === nodeDisk ? this.disk : this.clock
      for (const name of Object.keys(port)) port[name] = virtual[name]?.bind(virtual)
    }
  }

  static async start(): Promise<World> {
    const world = new World()
    const platform = {
      clock: world.clock,
      network: world.network,
      random: world.random,
      disk: new SimulatedDisk(),
    }
    world.#server = await EmbeddedServer.start({
      host: 'zk',
      port: 2181,
      dataDir: 'memory',
      preAllocBytes: 1 << 20,
      platform,
    })
    return world
  }

  async connect(name: string) {
    const cluster = await connectToServers(resolveConnection(this.optionsOf(name)))
    this.#members.push(cluster)
    return cluster
  }

  /** `tasksOf` gets the clock of the node's process. */
  async join(nodeId: string, tasksOf) {
    const options = this.optionsOf(nodeId)
    hosts.set(nodeId, { process: this.processes.get(nodeId)!, tasks: tasksOf(options.platform.clock) })
    const place = { nodeId, host: nodeId, port: 1, valuesFolder: `/${nodeId}` }
    // `joinCluster` would load the node's code in real time.
    const node = await startNode(
      resolveJoin({
        ...options,
        ...place,
        tasks: new URL('file:///tasks.js'),
        slots: 4,
        workWhileLeading: false,
      }),
    )
    this.#members.push(node)
    // The nodes lead in the order of their start.
    await this.sleep(100)
    return node
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.clock, ms)
  }

  /** Lets time pass until the promise settles. */
  passing<T>(promise: Promise<T>): Promise<T> {
    return this.clock.passing(promise, PATIENCE_MS)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const close = async () => {
      for (const process of this.processes.values()) await process.thaw()
      await Promise.all(this.#members.map(member => member.close()))
      await this.#server!.close()
    }
    this.onRequest = PASS
    await this.passing(close()).finally(() => {
      for (const [port, original] of this.#originals) Object.assign(port, original)
    })
  }

  /** Starts a process, and returns the options with which it connects. */
  optionsOf(name: string) {
    const outside = { disk: this.disk, openS3: this.store.open }
    const process = new PausableProcess(new SimulatedProcess(this), outside, (request, send) =>
      this.onRequest(name)(request, send),
    )
    this.processes.set(name, process)
    const { platform, openS3 } = process
    const connect = this.#server!.connectString
    const log = (...line) => void stdout.write(`${format(this.clock.nowMs(), name, ...line)}\n`)
    const logger = env['CONCLAVE_PAUSE'] === undefined ? undefined : { log }
    return { connect, cluster: 'test', sessionTimeoutMs: SESSION_MS, platform, openS3, cron, logger }
  }
}
