import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, type Cluster, type LeaderInfo } from '@conclave/cluster'
import { nodeClock, sleep } from '@conclave/core'
import { eventually, TemporaryFolder, type TestProcess } from '@conclave/testing'
import { SERVER_PORT, startEnsembleServer } from './ensemble-server.ts'
import { addressOf, CONCLAVE, Hosts } from './hosts.ts'

export type Tasks = typeof import('./tasks.js')
export type HostEngine = 'embedded server' | 'Apache ZooKeeper'

export const TASKS = fileURLToPath(new URL('./tasks.js', import.meta.url))
export const HOSTS = [0, 1, 2]
const CLUSTER = '/conclave/default'
/** A busy machine takes many seconds to start several processes, or to end them. */
const PATIENCE_MS = 60_000
/** Enough to see the last minute of a node. */
const LOG_CHARS = 8_000
const POLL_MS = 50

/** Three hosts, each with an agent. The embedded server runs on the first one, or an ensemble on all of them. */
export class ClusterOnHosts implements AsyncDisposable {
  readonly hosts = new Hosts(HOSTS.length)
  /** The options of commands that connect to the cluster. */
  readonly options: readonly string[]
  readonly #serverHosts: readonly number[]
  readonly #folder = new TemporaryFolder()
  /** The last processes of each host, by names such as `agent 2`. */
  readonly #processes = new Map<string, TestProcess>()
  /** The agents to start again when they end. */
  readonly #services = new Set<TestProcess>()
  /** The agents that have finished their start. If SIGTERM interrupts the start, the exit code is not 0. */
  readonly #started = new Set<TestProcess>()
  #client: Cluster<Tasks> | undefined
  #leader: LeaderInfo | undefined

  private constructor(engine: HostEngine) {
    this.#serverHosts = engine === 'Apache ZooKeeper' ? HOSTS : [0]
    const servers = this.#serverHosts.map(host => `${addressOf(host)}:${SERVER_PORT}`)
    this.options = ['--connect', servers.join(), '--session-timeout', '4s']
  }

  /** Resolves when each host has a node. */
  static async start(engine: HostEngine): Promise<ClusterOnHosts> {
    const cluster = new ClusterOnHosts(engine)
    try {
      await cluster.#start()
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  async #start(): Promise<void> {
    const sockets = this.#serverHosts.map(host => join(this.#folder.path, `relay-${host}`))
    for (const [host, socket] of sockets.entries()) {
      this.startServer(host)
      this.#processes.set(`relay ${host}`, await this.hosts.reach(host, SERVER_PORT, socket))
    }
    const endpoints = sockets.map(host => ({ host, port: 0 }))
    const connect = { resolve: () => Promise.resolve(endpoints) }
    this.#client = await eventually(() => connectCluster<Tasks>({ connect }), { what: 'the servers' })
    void this.#followLeader(this.#client)
    for (const host of HOSTS) {
      mkdirSync(this.#temporaryFolder(host))
      this.startAgent(host)
    }
    await this.untilNodes('1,1,1')
  }

  async #followLeader(client: Cluster<Tasks>): Promise<void> {
    for await (const leader of client.observeLeader()) this.#leader = leader ?? this.#leader
  }

  /** The test's own access to the cluster. No fault of the network affects it. */
  get client(): Cluster<Tasks> {
    return this.#client!
  }

  /** The process and the host of the last known leader. */
  get leader(): { readonly pid: number; readonly host: number } {
    const { pid, endpoint } = this.#leader!
    return { pid, host: HOSTS.find(host => addressOf(host) === endpoint.host)! }
  }

  /** Waits until the current agents run these numbers of nodes. The znode of a killed agent stays until its session ends. */
  async untilNodes(wanted: string): Promise<void> {
    const hasNodes = async (): Promise<boolean> => {
      const { agents } = await this.client.status()
      const current = HOSTS.map(host => this.agentOn(host))
      const counts = current.map(({ pid }) => agents.find(agent => agent.pid === pid)?.nodes.length ?? 0)
      return counts.join() === wanted && current.every(agent => this.#started.has(agent))
    }
    await eventually(hasNodes, { what: `${wanted} nodes`, timeoutMs: PATIENCE_MS })
  }

  agentOn(host: number): TestProcess {
    return this.#processes.get(`agent ${host}`)!
  }

  /** Runs an agent as a service: if it ends without `stopAgent`, it is started again. */
  startAgent(host: number): void {
    const folder = this.#temporaryFolder(host)
    const nodes = ['--nodes', '1', '--slots', '1', '--tasks', TASKS, '--values-folder', folder]
    const command = [...CONCLAVE, 'up', '--verbose', ...this.options, ...nodes]
    const agent = this.hosts.start(host, command, { env: { TMPDIR: folder } })
    this.#processes.set(`agent ${host}`, agent)
    this.#services.add(agent)
    void agent.ended.then(() => this.#services.delete(agent) && this.startAgent(host))
    void this.#noteStart(agent)
  }

  /** Only the end of a log is kept, so a later look could miss the line. */
  async #noteStart(agent: TestProcess): Promise<void> {
    for (; agent.isRunning; await sleep(nodeClock, POLL_MS))
      if (agent.stderr.includes('Ctrl-C ends it')) return void this.#started.add(agent)
  }

  /** Ends an agent and its nodes in order. */
  async stopAgent(host: number): Promise<void> {
    const agent = this.agentOn(host)
    this.#services.delete(agent)
    const { code, signal } = await agent.terminate(PATIENCE_MS)
    if (code !== 0)
      throw new Error(`agent ${host} ended with ${signal ?? code}: ${agent.stderr.slice(-LOG_CHARS)}`)
  }

  /** The server on this host, or the only one. */
  serverNear(host: number): TestProcess {
    return this.#processes.get(`server ${host}`) ?? this.#processes.get('server 0')!
  }

  /** Starts the server on this host, or the only one. */
  startServer(near: number): void {
    const host = this.#serverHosts.includes(near) ? near : 0
    const data = join(this.#folder.path, `server-${host}`)
    const server =
      this.#serverHosts.length > 1
        ? startEnsembleServer(this.hosts, HOSTS, host, data)
        : this.hosts.conclave(host, 'server', '--data-dir', data, '--host', addressOf(host))
    this.#processes.set(`server ${host}`, server)
  }

  /** Starts a producer, which the faults of nodes then spare. */
  startProducer(host: number, command: readonly string[]): TestProcess {
    const producer = this.hosts.start(host, command)
    this.#processes.set(`producer ${host}`, producer)
    return producer
  }

  /** The ids of the processes on a host that are not servers, agents or producers: the nodes. */
  nodesOn(host: number): readonly number[] {
    const others = new Set([...this.#processes.values()].map(({ pid }) => pid))
    return this.hosts.processesOn(host).filter(pid => !others.has(pid))
  }

  /** What a stopped cluster has left: the processes and files of its hosts, and its znodes except its own folders. */
  async leftovers(): Promise<readonly string[]> {
    const left = HOSTS.flatMap(host => [
      ...this.nodesOn(host).map(pid => `process ${pid} on host ${host}`),
      ...readdirSync(this.#temporaryFolder(host)).map(file => `${file} on host ${host}`),
    ])
    for await (const { path } of this.client.zk.walk(CLUSTER)) {
      const [folder, part, ...below] = path.split('/').slice(CLUSTER.split('/').length)
      // The store of the queues outlives the nodes. Their producers and the frames of the inbox must be gone.
      const isStore = folder === 'queues' && (below.length === 0 || part === 'log' || part === 'pages')
      // So does the roster, but it must name no job. Audit lines wait for the next leader.
      const isRoster = folder === 'roster' && below.length === 0
      if (part !== undefined && !isStore && !isRoster && folder !== 'audit' && folder !== 'store')
        left.push(path)
    }
    return left
  }

  /** The folder for large values and other temporary files. */
  #temporaryFolder(host: number): string {
    return join(this.#folder.path, `tmp-${host}`)
  }

  /** The end of what each process has told. */
  logs(): string {
    const logOf = ([name, { stderr }]: [string, TestProcess]): string =>
      `\n--- ${name}\n${stderr.slice(-LOG_CHARS)}`
    return [...this.#processes].map(logOf).join('')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.close()
    this.#services.clear()
    await Promise.all([...this.#processes.values()].map(process => process.kill()))
    this.hosts[Symbol.dispose]()
    await this.#folder.remove()
  }
}
