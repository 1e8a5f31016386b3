import { execFileSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { askServer } from '@conclave/client'
import { isStillRunning, nodeClock, nodeNetwork, type ProcessIdentity } from '@conclave/core'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'

/** Tests load this file from its source, and benchmarks from `dist`. */
const BIN = fileURLToPath(
  import.meta.url.replace(/bench\/(dist\/)?support\/[^/]+$/, 'packages/conclave/bin/conclave.js'),
)
const PORT = 17_000
export const CLIENT_PORT = PORT + 14
const PATIENCE = { timeoutMs: 180_000, everyMs: 100 }

/** For tests: without its optimizing compiler, Java starts with half the CPU time. */
export const QUICK_JAVA = { JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1' }

export const HUBS: readonly number[] = [0, 1, 2]

/** Three times `conclave hub --peers` with 2 GB, each on a loopback address of its own. */
export class ThreeHubs implements AsyncDisposable {
  readonly hosts: readonly string[]
  /** What `conclave hub init` has printed. */
  readonly env: Record<string, string>
  readonly processes: TestProcess[] = []
  /** The command that `start` runs. */
  program: string = BIN
  /** The flags of Node.js for `program`. */
  execArgv: readonly string[] = []
  readonly #folder = temporaryFolder()

  constructor() {
    const network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
    this.hosts = HUBS.map(hub => `${network}.${hub + 1}`)
    const settings = { CONCLAVE_HUB_PEERS: this.hosts.join(), CONCLAVE_HUB_PORT: String(PORT) }
    const made = execFileSync(process.execPath, [BIN, 'hub', 'init'], { encoding: 'utf8', env: settings })
    const variables = [...made.matchAll(/^(\w+)='?([^'\n]*)/gm)].map(
      ([, name, value]) => [name!, value!] as const,
    )
    this.env = { ...settings, ...Object.fromEntries(variables), CONCLAVE_STORE_URL: this.pathOf('store') }
  }

  get url(): string {
    return this.env['CONCLAVE_CONNECT']!
  }

  /** The URL that names this hub alone. */
  urlOf(hub: number): string {
    return this.url.replace(this.hosts[0]!, this.hosts[hub]!).replace(/&also=.*/, '')
  }

  /** With the number of a hub: its data folder. */
  pathOf(name: string | number): string {
    return join(this.#folder.path, String(name))
  }

  start(hub: number, env: Record<string, string> = {}): TestProcess {
    const place = [
      '--data',
      this.pathOf(hub),
      '--self',
      this.hosts[hub]!,
      '--dashboard-port',
      '0',
      '--memory',
      '2GB',
    ]
    return (this.processes[hub] = new TestProcess(
      process.execPath,
      [...this.execArgv, this.program, 'hub', ...place],
      {
        env: { ...this.env, ...env },
      },
    ))
  }

  /** Rejects if the hub ends without this text. */
  async untilSaid(hub: number, text: string = 'The hub serves'): Promise<void> {
    const own = this.processes[hub]!
    await eventually(() => !own.isRunning || own.stderr.includes(text), {
      ...PATIENCE,
      what: `'${text}' of hub ${hub}`,
    })
    if (!own.stderr.includes(text)) throw new Error(`hub ${hub} has ended: ${own.stderr}`)
  }

  async serve(hubs: readonly number[] = HUBS): Promise<void> {
    for (const hub of hubs) this.start(hub)
    await Promise.all(hubs.map(hub => this.untilSaid(hub)))
  }

  /** The process of a hub's ZooKeeper, if it runs. */
  serverPid(hub: number): number | undefined {
    const file = this.serverFile(hub, 'conclave-server.json')
    const identity = existsSync(file)
      ? (JSON.parse(readFileSync(file, 'utf8')) as ProcessIdentity)
      : undefined
    return identity !== undefined && isStillRunning(identity) ? identity.pid : undefined
  }

  serverFile(hub: number, name: string): string {
    return join(this.pathOf(hub), 'hub-server', name)
  }

  /** Sends a four-letter word to a hub's ZooKeeper. */
  ask(hub: number, word: string): Promise<string> {
    return askServer(
      { network: nodeNetwork, clock: nodeClock },
      { host: this.hosts[hub]!, port: CLIENT_PORT },
      word,
    )
  }

  /** Waits until two servers follow the third. */
  quorumLeader(): Promise<number> {
    const find = async (): Promise<number | false> => {
      const modes = await Promise.all(
        HUBS.map(async hub => /^Mode: (\w+)/m.exec(await this.ask(hub, 'srvr'))?.[1] ?? ''),
      )
      return modes.toSorted().join() === 'follower,follower,leader' && modes.indexOf('leader')
    }
    return eventually(find, { ...PATIENCE, everyMs: 500, what: 'a complete ensemble' })
  }

  /** Signals a hub and its server. */
  signal(hub: number, signal: NodeJS.Signals): void {
    const pid = this.serverPid(hub)
    this.processes[hub]?.signal(signal)
    if (pid !== undefined) process.kill(pid, signal)
  }

  async kill(hub: number): Promise<void> {
    this.signal(hub, 'SIGKILL')
    await this.processes[hub]?.ended
    await eventually(() => this.serverPid(hub) === undefined)
  }

  async wipe(hub: number): Promise<void> {
    await this.kill(hub)
    rmSync(this.pathOf(hub), { recursive: true })
  }

  get logs(): string {
    return this.processes.map(({ stderr }, hub) => `--- hub ${hub}\n${stderr.slice(-3_000)}`).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(HUBS.map(hub => this.kill(hub)))
    await this.#folder.remove()
  }
}
