import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import type { PeerServer } from '../../cluster/job-peers.ts'
import { inCache } from '../harness/install.ts'

const LOOPBACK = '127.0.0.1'
const START_MS = 120_000
const BIN = inCache('programs', 'rabbitmq', 'bin')

const nameOf = (node: number): string => `bench${node}@localhost`

/** By default, RabbitMQ and Erlang's port mapper listen on all addresses, and the mapper outlives its server. */
export class RabbitCluster implements PeerServer {
  readonly #folder = temporaryFolder()
  readonly #env: Record<string, string>
  readonly #mapper: TestProcess
  readonly #nodes: { readonly server: TestProcess; readonly port: number }[] = []

  private constructor(mapperPort: number) {
    const { path } = this.#folder
    writeFileSync(join(path, 'plugins'), '[].\n')
    this.#env = {
      PATH: `${BIN}:${process.env['PATH']}`,
      HOME: path,
      ERL_EPMD_ADDRESS: LOOPBACK,
      ERL_EPMD_PORT: String(mapperPort),
      ERL_AFLAGS: '-kernel inet_dist_use_interface {127,0,0,1}',
      RABBITMQ_ENABLED_PLUGINS_FILE: join(path, 'plugins'),
      RABBITMQ_MNESIA_BASE: join(path, 'data'),
      RABBITMQ_LOG_BASE: join(path, 'log'),
    }
    this.#mapper = new TestProcess(join(BIN, 'epmd'), [], { env: this.#env })
  }

  static async start(nodes: number): Promise<RabbitCluster> {
    const cluster = new RabbitCluster(await freePort())
    try {
      for (let node = 0; node < nodes; node++) await cluster.#add(node)
      return cluster
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  /** All clients use the first node, which therefore leads their queue. */
  get port(): number {
    return this.#nodes[0]!.port
  }

  get pid(): number {
    return this.pids[0]!
  }

  get pids(): number[] {
    return this.#nodes.map(({ server }) => server.pid)
  }

  /** Throws unless each node has a replica of the queue. */
  checkReplicas(queue: string): void {
    const status = this.#run('rabbitmq-queues', 0, 'quorum_status', queue)
    if (!this.#nodes.every((_, node) => status.includes(nameOf(node))))
      throw new Error(`The quorum queue lacks a replica: ${status}`)
  }

  async #add(node: number): Promise<void> {
    const [port, file] = [await freePort(), join(this.#folder.path, `${node}.conf`)]
    const settings = [
      `listeners.tcp.1 = ${LOOPBACK}:${port}`,
      `distribution.listener.interface = ${LOOPBACK}`,
    ]
    writeFileSync(file, `${settings.join('\n')}\nlog.console = true\n`)
    const env = {
      ...this.#env,
      RABBITMQ_NODENAME: nameOf(node),
      RABBITMQ_DIST_PORT: String(await freePort()),
      RABBITMQ_CONFIG_FILE: file,
    }
    const server = new TestProcess(join(BIN, 'rabbitmq-server'), [], { env, cwd: this.#folder.path })
    this.#nodes.push({ server, port })
    const isUp = (): boolean => server.stdout.includes('Server startup complete')
    await eventually(() => isUp() || !server.isRunning, { what: 'RabbitMQ', timeoutMs: START_MS })
    if (!isUp()) throw new Error(`RabbitMQ did not start: ${server.stdout}${server.stderr}`)
    if (node > 0)
      for (const words of [['stop_app'], ['join_cluster', nameOf(0)], ['start_app']])
        this.#run('rabbitmqctl', node, ...words)
  }

  #run(command: string, node: number, ...words: readonly string[]): string {
    const options = { env: this.#env, encoding: 'utf8', stdio: 'pipe' } as const
    return execFileSync(join(BIN, command), ['--node', nameOf(node), ...words], options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map(({ server }) => server.terminate()))
    await this.#mapper.kill()
    await this.#folder.remove()
  }
}
