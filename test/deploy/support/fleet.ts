import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, type TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import { QUICK_JAVA } from '../../../bench/support/three-hubs.ts'
import { addressOf, Hosts } from '../../cluster/support/hosts.ts'
import { Project } from '../../install/project.ts'
import { program } from '../../support/programs.ts'
import { printed, variablesOf, type Variables } from './hub-site.ts'

export const APP_HOSTS = [0, 1, 2]
export const REPLICAS_PER_HOST = 2
export const PATIENCE = { timeoutMs: 180_000, everyMs: 250 }
/** The host of HAProxy, of the clients and of the operator. */
export const EDGE = 3
const HUB_HOSTS = [4, 5, 6]
const STABLE_PORT = 3000
const ORIGIN = 'http://127.0.0.1:8080'
const REPLICA = new URL('fleet-replica.js', import.meta.url)
const TRAFFIC = fileURLToPath(new URL('fleet-traffic.js', import.meta.url))

/** HAProxy checks only whether a port accepts connections. It tries another host after a refused connection, and repeats no request. */
const HAPROXY = `
global
  maxconn 4000
  nbthread 1
defaults
  mode http
  option redispatch
  timeout connect 5s
  timeout client 60s
  timeout server 60s
listen web
  bind ${new URL(ORIGIN).host}
  balance roundrobin
${APP_HOSTS.map(host => `  server host-${host} ${addressOf(host)}:${STABLE_PORT} check`).join('\n')}
`

export interface Answer {
  readonly path: string
  /** 0 if no response has arrived. */
  readonly status: number
  /** The replica that has done the work, as `host:pid`, or else an error message. */
  readonly body: string
  readonly sentAtMs: number
  readonly answeredAtMs: number
}

export interface JournalEntry {
  readonly event: 'starts' | 'leads' | 'fails' | 'servedWithoutDatabase'
  readonly replica: string
  /** The name of the replica's folder. */
  readonly release: string
  readonly atMs: number
  readonly greeting?: string
  readonly path?: string
  readonly failedChecks?: number
}

/**
 * `database` fails the check and the routes that need data. `bug` fails `/plain`, which no check notices. `exit` and `hang` strike
 * at the start. `lead` throws at the start of a term, and `lateLead` late in a leader trial. `routes` fails all routes but the
 * check, `flaky` one request in 20, `asLeader` the leader's route, and `task` each task. `crash` strikes after 12 s. Only a
 * replica that starts with `worker` runs tasks.
 */
export type Fault =
  | 'database'
  | 'bug'
  | 'exit'
  | 'hang'
  | 'lead'
  | 'lateLead'
  | 'routes'
  | 'flaky'
  | 'asLeader'
  | 'task'
  | 'crash'
  | 'worker'

/** Steady requests through HAProxy. */
export class Traffic {
  readonly answers: Answer[] = []
  readonly #process: TestProcess

  constructor(process: TestProcess) {
    this.#process = process
    process.line(line => void this.answers.push(JSON.parse(line))).catch(() => {})
  }

  /** Waits for this many further answers on a path, and returns them. */
  async next(count: number, path: string): Promise<Answer[]> {
    const from = this.answers.length
    const later = () => this.answers.slice(from).filter(answer => answer.path === path)
    await eventually(() => later().length >= count, { ...PATIENCE, what: `${count} answers on ${path}` })
    return later()
  }

  /** Waits for the open requests, and returns all answers. */
  async stop(): Promise<Answer[]> {
    expect((await this.#process.terminate(60_000)).code, this.#process.stderr).toBe(0)
    return this.answers
  }
}

/**
 * Three hosts that run `fleet-replica.js` from the tarball, with HAProxy and one hub or three. Each has its own network namespace.
 * Give the test the tags `root` and `haproxy`, and `apache-zookeeper` for three hubs.
 */
export class Fleet implements AsyncDisposable {
  readonly hosts: Hosts
  readonly hubHosts: readonly number[]
  readonly project = new Project()
  readonly agents: TestProcess[] = []
  balancer: TestProcess | undefined
  readonly #conclave = [process.execPath, join(this.project.folder, 'node_modules/.bin/conclave')]
  readonly #faults = this.project.beside('faults')
  readonly #journal = this.project.beside('journal')
  #variables: Variables = {}
  readonly #hubs = new Map<number, TestProcess>()

  constructor(hubs: 1 | 3 = 1) {
    this.hubHosts = HUB_HOSTS.slice(0, hubs)
    this.hosts = new Hosts(EDGE + 1 + hubs)
  }

  /** Installs Conclave into the project, and starts the hubs and HAProxy. */
  async install({ replica = REPLICA, haproxy = HAPROXY } = {}): Promise<void> {
    const { project } = this
    await project.install('--ignore-scripts', await project.pack())
    project.write({
      'app.js': readFileSync(replica, 'utf8'),
      'haproxy.cfg': haproxy,
    })
    mkdirSync(this.#faults)
    writeFileSync(this.#journal, '')
    const addresses = this.hubHosts.map(addressOf).join()
    const place = this.hubHosts.length === 1 ? ['--address', `${addresses}:7000`] : ['--peers', addresses]
    const made = await project.run([...this.#conclave, 'hub', 'init', ...place])
    this.#variables = variablesOf(made.join('\n').replaceAll("'", ''))
    await Promise.all(this.hubHosts.map(host => this.startHub(host)))
    this.balancer = this.#start(EDGE, [program('haproxy'), '-db', '-f', 'haproxy.cfg'])
  }

  async startHub(host = this.hubHosts[0]!): Promise<void> {
    const { CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS, CONCLAVE_HUB_SECRET } = this.#variables
    const peers = ['--peers', this.hubHosts.map(addressOf).join(), '--store', this.project.beside('store')]
    const place = this.hubHosts.length === 1 ? ['--host', '0.0.0.0'] : [...peers, '--memory', '2GB']
    const command = [...this.#conclave, 'hub', '--data', this.project.beside(`hub-${host}`), ...place]
    const env = { CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS, CONCLAVE_HUB_SECRET, ...QUICK_JAVA }
    const hub = this.#start(host, command, env)
    this.#hubs.set(host, hub)
    await printed(hub, 'The hub serves', PATIENCE)
  }

  async killHub(host = this.hubHosts[0]!): Promise<void> {
    await this.crash(host)
  }

  /** Starts a host's agent with further flags of `up`. */
  startAgent(host: number, flags: readonly string[], cwd = this.project.folder): void {
    const up = `up --name shop -n ${REPLICAS_PER_HOST} --listen 0.0.0.0:${STABLE_PORT}`.split(' ')
    const { CONCLAVE_CONNECT } = this.#variables
    const env = {
      CONCLAVE_CONNECT,
      XDG_DATA_HOME: this.project.beside(`data-${host}`),
      FAULTS: this.#faults,
      JOURNAL: this.#journal,
      PWD: cwd,
    }
    const command = [...this.#conclave, ...up, ...flags, '--', process.execPath, 'app.js']
    this.agents[host] = this.#start(host, command, env, cwd)
  }

  /** Stands for `/srv/shop` in the guide to deployments. */
  siteOf(host: number): string {
    return join(this.project.folder, `host-${host}`)
  }

  /** Puts the program into a new folder below `releases` on each host. */
  copyRelease(release: string): void {
    const program = readFileSync(REPLICA, 'utf8')
    for (const host of APP_HOSTS)
      this.project.write({ [`host-${host}/releases/${release}/app.mjs`]: program })
  }

  /** Starts a script of that guide. The shell becomes its `conclave` command, so that signals reach the command. */
  shell(host: number, script: string): TestProcess {
    const filled = script.replaceAll('/srv/shop', this.siteOf(host)).replace(/^conclave /m, 'exec conclave ')
    return this.#start(host, ['sh', '-ec', filled], {
      PATH: [...this.#conclave.map(dirname), process.env['PATH']].join(delimiter),
      CONCLAVE_CONNECT: this.#variables[host === EDGE ? 'CONCLAVE_OPERATOR' : 'CONCLAVE_CONNECT'],
      XDG_DATA_HOME: this.project.beside(`data-${host}`),
      FAULTS: this.#faults,
      JOURNAL: this.#journal,
    })
  }

  /** Kills all processes of a host. */
  async crash(host: number): Promise<void> {
    const kill = () => this.hosts.processesOn(host).map(pid => process.kill(pid, 'SIGKILL'))
    // A process may end by itself after the listing.
    await eventually(() => kill().length === 0, PATIENCE)
  }

  /** Starts a command with the operator's URL. */
  command(...args: string[]): TestProcess {
    const env = { CONCLAVE_CONNECT: this.#variables['CONCLAVE_OPERATOR'] }
    return this.#start(EDGE, [...this.#conclave, ...args], env)
  }

  /** Returns the output of a command that must succeed. */
  async operate(...args: string[]): Promise<string> {
    const command = this.command(...args)
    expect((await command.ended).code, command.stderr).toBe(0)
    return command.stdout
  }

  /** Waits until the service's entry in `conclave status --json` passes the assertion. */
  async untilStatus(assert: (program) => unknown): Promise<void> {
    await eventually(async () => assert(JSON.parse(await this.operate('status', '--json')).programs[0]), {
      ...PATIENCE,
      everyMs: 2_000,
    })
  }

  /** Waits until each replica answers through HAProxy and through `service.fetch`, and a leader answers. Returns the replicas. */
  async untilServing(): Promise<string[]> {
    const count = APP_HOSTS.length * REPLICAS_PER_HOST
    await this.untilStatus(status => expect([status.ready, status.problem ?? null]).toEqual([count, null]))
    const traffic = this.traffic({ '/data': 30, '/peer-data': 30, '/leader': 5 })
    const servers = async (path: string, answers: number, expected: number): Promise<string[]> => {
      const seen = await traffic.next(answers, path)
      const replicas = [...new Set(seen.map(({ body }) => body))]
      expect([failuresIn(seen), replicas.length]).toEqual([{}, expected])
      return replicas
    }
    const all = () =>
      Promise.all([servers('/data', 60, count), servers('/peer-data', 60, count), servers('/leader', 5, 1)])
    const [replicas] = await eventually(all, PATIENCE)
    await traffic.stop()
    return replicas
  }

  /** `rates` has the requests per second for each path. With a host, they bypass HAProxy, which hides a closed port. */
  traffic(rates: Readonly<Record<string, number>>, host?: number): Traffic {
    const origin = host === undefined ? ORIGIN : `http://${addressOf(host)}:${STABLE_PORT}`
    return new Traffic(this.#start(EDGE, [process.execPath, TRAFFIC, origin, JSON.stringify(rates)]))
  }

  /** The scope is a replica, a release, or a release on one host as `host-0:v2`. */
  inject(fault: Fault, scope = 'all'): void {
    writeFileSync(join(this.#faults, `${fault}-${scope}`), '')
  }

  repair(): void {
    rmSync(this.#faults, { recursive: true })
    mkdirSync(this.#faults)
  }

  journal(event: JournalEntry['event']): JournalEntry[] {
    const lines = readFileSync(this.#journal, 'utf8').split('\n').slice(0, -1)
    return lines.map(line => JSON.parse(line)).filter(entry => entry.event === event)
  }

  /** The replica of each term, in their order. */
  get leaders(): string[] {
    return this.journal('leads').map(({ replica }) => replica)
  }

  get logs(): string {
    const processes = [...this.agents.entries(), ...this.#hubs]
    return processes.map(([host, { stderr }]) => `--- host-${host}\n${stderr.slice(-4_000)}\n`).join('')
  }

  #start(host: number, command: readonly string[], env = {}, cwd = this.project.folder): TestProcess {
    // Each process gets its own session, because Linux can share the CPU by session. Six replicas would then starve the hub.
    return this.hosts.start(host, ['setsid', ...command], { cwd, env: { ...this.project.env, ...env } })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...APP_HOSTS, EDGE, ...this.hubHosts].map(host => this.crash(host)))
    this.hosts[Symbol.dispose]()
    await this.project[Symbol.asyncDispose]()
  }
}

/** Counts the failed requests by their path and answer. */
export function failuresIn(answers: readonly Answer[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { path, status, body } of answers) {
    const key = `${path} ${status} ${body.trim()}`
    if (status !== 200) counts[key] = (counts[key] ?? 0) + 1
  }
  return counts
}
