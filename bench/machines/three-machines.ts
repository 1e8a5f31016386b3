import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { addressOf, CONCLAVE, Hosts } from '../support/hosts.ts'

export const MACHINES: readonly number[] = [0, 1, 2]
export const NAMES: readonly string[] = MACHINES.map(machine => `host-${machine + 1}`)
export const PATIENCE = { timeoutMs: 180_000, everyMs: 1_000 }
/** The host of HAProxy, of the worker and of the operator. */
export const EDGE = 3
/** The host of a replacement. */
const SPARE = 4
const REDUNDANT = 'the cluster would survive the loss of one more machine'

/** Tests load this file from its source, and benchmarks from `dist`. */
const inRoot = (path: string): string =>
  fileURLToPath(import.meta.url.replace(/bench\/(dist\/)?machines\/[^/]+$/, path))

const serverLines = (kind: string, flags: (host: number) => string): string =>
  [...MACHINES, SPARE]
    .map(host => `  server ${kind}-${host} ${addressOf(host)}:3000 ${flags(host)}`)
    .join('\n')

/**
 * As in the guide, HAProxy prefers connected machines, tries another machine after a failed connection, and
 * repeats no request.
 */
const haproxyConfig = (socket: string): string => `
defaults
  mode http
  timeout connect 1s
  timeout check 5s
  timeout client 50s
  timeout server 50s
  default-server inter 500ms fall 1

backend connected
  option httpchk GET /connected
${serverLines('at', () => 'check')}

listen shop
  bind ${socket}
  balance roundrobin
  option redispatch 1
  option allbackups
  option httpchk GET /host
${serverLines('at', host => `track connected/at-${host}`)}
${serverLines('offline', () => 'check backup on-marked-down shutdown-sessions')}
`

/**
 * Three machines behind HAProxy, each with a storeless hub, an agent and replicas of `replica.ts`. They know each other
 * by name, and see neither the folders nor the processes of each other. Needs root.
 */
export class ThreeMachines implements AsyncDisposable {
  readonly hubs: TestProcess[] = []
  readonly agents: TestProcess[] = []
  readonly hosts = new Hosts(SPARE + 1)
  /** The host of each machine, and of `EDGE`. */
  readonly #hostOf = [...MACHINES, EDGE]
  readonly #folder = temporaryFolder()
  readonly #replicas: number
  readonly #env: Record<string, string>
  readonly #services: TestProcess[] = []

  /** `replicas` is the count for each machine. Each variable of `files` names a file on the machine's own disk. */
  constructor(replicas: number, env: Record<string, string> = {}, files: Record<string, string> = {}) {
    this.#replicas = replicas
    this.#env = { ...env, HOME: this.#folder.path }
    for (const [name, file] of Object.entries(files)) this.#env[name] = join(this.#folder.path, file)
    this.writeNames()
  }

  /** Founds the cluster, and resolves when it is complete. */
  async start(): Promise<void> {
    const init = await this.#run(0, [...CONCLAVE, 'hub', 'init', '--peers', NAMES.join(), '--data', 'data'])
    for (const [, name, value] of init.stdout.matchAll(/^(\w+)='?([^'\n]*)/gm)) this.#env[name!] = value!
    writeFileSync(join(this.diskOf(EDGE), 'haproxy.cfg'), haproxyConfig(join(this.#folder.path, 'socket')))
    this.#serve(EDGE, 'HAProxy', [inRoot('.cache/programs/haproxy/run/haproxy'), '-db', '-f', 'haproxy.cfg'])
    for (const machine of MACHINES) this.boot(machine)
    await this.untilComplete()
  }

  /** The working directory of a machine's programs, as this process sees it. */
  diskOf(machine: number): string {
    const path = join(this.#folder.path, `disk-${machine}`)
    mkdirSync(path, { recursive: true })
    return path
  }

  boot(machine: number, ...hubFlags: string[]): void {
    this.hosts.connect(this.#hostOf[machine]!)
    this.startHub(machine, ...hubFlags)
    this.startAgent(machine)
  }

  startHub(machine: number, ...flags: string[]): void {
    const hub = ['hub', '--peers', NAMES.join(), '--data', 'data', '--memory', '2GiB', ...flags]
    const command = [process.execPath, '--no-memory-reducer', CONCLAVE[1]!, ...hub]
    this.hubs[machine] = this.#serve(machine, 'the hub', command)
  }

  startAgent(machine: number): void {
    const flags = ['--name', 'shop', '-n', String(this.#replicas), '--listen', '0.0.0.0:3000']
    // Without this flag, a restart that is quicker than HAProxy's checks answers some requests with 503.
    flags.push('--connected-path', '/connected')
    const replica = [process.execPath, inRoot('bench/dist/machines/replica.js')]
    this.agents[machine] = this.#serve(machine, 'the agent', [...CONCLAVE, 'up', ...flags, '--', ...replica])
  }

  startWorker(): TestProcess {
    return this.#serve(EDGE, 'the worker', [process.execPath, inRoot('bench/dist/machines/worker.js')])
  }

  /** The machines close no connection. Their page cache survives, unlike in a real power failure. */
  async powerOff(...machines: readonly number[]): Promise<void> {
    const hosts = machines.map(machine => this.#hostOf[machine]!)
    for (const host of hosts) this.hosts.disconnect(host)
    await this.#killAll(hosts)
  }

  wipe(machine: number): void {
    rmSync(this.diskOf(machine), { recursive: true })
  }

  /** Gives the name of a machine without power to a machine with an empty disk and a new address. */
  replace(machine: number): void {
    this.wipe(machine)
    this.#hostOf[machine] = SPARE
    this.writeNames()
  }

  /** Runs a command with the operator's URL to its end. */
  operate(...args: string[]): Promise<TestProcess> {
    return this.#run(EDGE, [...CONCLAVE, ...args, '--connect', this.#env['CONCLAVE_OPERATOR']!])
  }

  /** Sends a request through HAProxy. */
  async post(path: string): Promise<Response> {
    const socketPath = join(this.#folder.path, `disk-${EDGE}`, 'socket')
    const sent = request({ socketPath, path, method: 'POST', agent: false }).end()
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return new Response(await text(response), { status: response.statusCode! })
  }

  /** Like `post`, but resolves to the body, and rejects if the request fails. */
  async ask(path: string): Promise<string> {
    const response = await this.post(path)
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response.text()
  }

  /** Waits until each machine and a leader answer through HAProxy, and `status` reports full redundancy. */
  async untilComplete(): Promise<void> {
    const seen = new Set<string>()
    const answerAll = async (): Promise<boolean> => seen.add(await this.ask('/host')).size === MACHINES.length
    await eventually(answerAll, { ...PATIENCE, everyMs: 130, what: 'an answer from each machine' })
    await eventually(() => this.ask('/leader'), { ...PATIENCE, what: 'a leader of the service' })
    await this.untilRedundant()
  }

  async untilRedundant(): Promise<void> {
    const isRedundant = async (): Promise<boolean> => {
      const { stdout, stderr } = await this.operate('status')
      if (!stdout.includes(REDUNDANT)) throw new Error(stdout + stderr)
      return true
    }
    await eventually(isRedundant, { ...PATIENCE, what: 'full redundancy' })
  }

  /** The machines that lead the ZooKeeper servers, the hubs and the service. */
  async leaders(): Promise<Record<'servers' | 'hubs' | 'service', number>> {
    const srvr = ['bash', '-c', 'exec 3<>/dev/tcp/127.0.0.1/7014 && printf srvr >&3 && timeout 5 cat <&3']
    const modes = await Promise.all(MACHINES.map(machine => this.#run(machine, srvr)))
    const [{ stdout: status }, answer] = await Promise.all([this.operate('status'), this.ask('/leader')])
    return {
      servers: modes.findIndex(({ stdout }) => stdout.includes('Mode: leader')),
      hubs: NAMES.findIndex(name => status.includes(`leader   hub@${name}`)),
      service: NAMES.findIndex(name => answer.startsWith(name)),
    }
  }

  /** The resident memory of each process on a machine. */
  memoryOf(
    machine: number,
  ): readonly { readonly pid: number; readonly command: string; readonly mib: number }[] {
    return this.hosts.processesOn(this.#hostOf[machine]!).map(pid => ({
      pid,
      command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' '),
      mib: Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) / 1024,
    }))
  }

  get logs(): string {
    return this.#services.map(({ name, stderr }) => `--- ${name}\n${stderr.slice(-3_000)}`).join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#killAll(this.#hostOf)
    await Promise.all(this.#services.map(({ ended }) => ended))
    this.hosts[Symbol.dispose]()
    await this.#folder.remove()
  }

  async #killAll(hosts: readonly number[]): Promise<void> {
    const pids = (): number[] => hosts.flatMap(host => this.hosts.processesOn(host))
    // A process may end by itself after the listing.
    const killRest = (): boolean => pids().map(pid => process.kill(pid, 'SIGKILL')).length === 0
    await eventually(killRest, { ...PATIENCE, everyMs: 20 })
  }

  /** Writes the hosts file that all machines share. */
  writeNames(machines = MACHINES): void {
    const lines = machines.map(machine => `${addressOf(this.#hostOf[machine]!)} ${NAMES[machine]}\n`)
    writeFileSync(join(this.#folder.path, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`)
  }

  /** Each service has its own session, as under systemd. Linux divides the CPU among sessions. */
  #serve(machine: number, name: string, command: readonly string[]): TestProcess {
    this.#services.push(this.#start(machine, ['setsid', ...command], name))
    return this.#services.at(-1)!
  }

  async #run(machine: number, command: readonly string[]): Promise<TestProcess> {
    const child = this.#start(machine, command, 'a command')
    await child.ended
    return child
  }

  /** Mounts the machine's disk over the folder of all disks, which hides the others. */
  #start(machine: number, command: readonly string[], name: string): TestProcess {
    const script = 'mount --bind "$HOME/hosts" /etc/hosts && mount --bind "$0" "$HOME" && cd && exec "$@"'
    const hostName = NAMES[machine] ?? 'edge'
    return this.hosts.startContained(
      this.#hostOf[machine]!,
      ['sh', '-c', script, this.diskOf(machine), ...command],
      { hostName, name: `${name} on ${hostName}`, env: this.#env },
    )
  }
}
