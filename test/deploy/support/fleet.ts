import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, type TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import { addressOf, Hosts } from '../../cluster/support/hosts.ts'
import { Project } from '../../install/project.ts'
import { program } from '../../support/programs.ts'
import { printed, variablesOf, type Variables } from './hub-site.ts'

export const APP_HOSTS = [0, 1, 2]
export const REPLICAS_PER_HOST = 2
export const PATIENCE = { timeoutMs: 180_000, everyMs: 250 }
const HUB = 3
/** The host of HAProxy, of the clients and of the operator. */
const EDGE = 4
const STABLE_PORT = 3000
const ORIGIN = 'http://127.0.0.1:8080'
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
}

export interface JournalEntry {
  readonly event: 'leads' | 'servedWithoutDatabase'
  readonly replica: string
  readonly path?: string
  readonly failedChecks?: number
}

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
 * Three hosts that run `fleet-replica.js` from the tarball, with one hub and HAProxy. Each has its own network namespace. Give
 * the test the tags `root` and `haproxy`.
 */
export class Fleet implements AsyncDisposable {
  readonly hosts = new Hosts(EDGE + 1)
  readonly project = new Project()
  readonly agents: TestProcess[] = []
  readonly #conclave = [process.execPath, join(this.project.folder, 'node_modules/.bin/conclave')]
  readonly #faults = this.project.beside('faults')
  readonly #journal = this.project.beside('journal')
  #variables: Variables = {}
  #hub: TestProcess | undefined

  /** Installs Conclave into the project, and starts the hub and HAProxy. */
  async install(): Promise<void> {
    const { project } = this
    await project.install('--ignore-scripts', await project.pack('--no-parts'))
    project.write({
      'app.js': readFileSync(new URL('fleet-replica.js', import.meta.url), 'utf8'),
      'haproxy.cfg': HAPROXY,
    })
    mkdirSync(this.#faults)
    writeFileSync(this.#journal, '')
    const made = await project.run([...this.#conclave, 'hub', 'init', '--address', `${addressOf(HUB)}:7000`])
    this.#variables = variablesOf(made.join('\n').replaceAll("'", ''))
    await this.startHub()
    this.#start(EDGE, [program('haproxy'), '-db', '-f', 'haproxy.cfg'])
  }

  async startHub(): Promise<void> {
    const { CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS } = this.#variables
    const command = [...this.#conclave, 'hub', '--data', this.project.beside('hub'), '--host', '0.0.0.0']
    this.#hub = this.#start(HUB, command, { CONCLAVE_HUB_KEY, CONCLAVE_HUB_ACCESS })
    await printed(this.#hub, 'The hub serves', PATIENCE)
  }

  async killHub(): Promise<void> {
    await this.#hub!.kill()
  }

  /** Starts a host's agent with further flags of `up`. */
  startAgent(host: number, flags: readonly string[], cwd = this.project.folder): void {
    const up = `up --name shop -n ${REPLICAS_PER_HOST} --listen 0.0.0.0:${STABLE_PORT}`.split(' ')
    const { CONCLAVE_CONNECT } = this.#variables
    const env = { CONCLAVE_CONNECT, FAULTS: this.#faults, JOURNAL: this.#journal, PWD: cwd }
    const command = [...this.#conclave, ...up, ...flags, '--', process.execPath, 'app.js']
    this.agents[host] = this.#start(host, command, env, cwd)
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

  /** `rates` has the requests per second for each path. */
  traffic(rates: Readonly<Record<string, number>>): Traffic {
    return new Traffic(this.#start(EDGE, [process.execPath, TRAFFIC, ORIGIN, JSON.stringify(rates)]))
  }

  /** `database` fails the check and the routes that need data. `bug` fails `/plain`, which no check notices. */
  inject(fault: 'database' | 'bug', replica = 'all'): void {
    writeFileSync(join(this.#faults, `${fault}-${replica}`), '')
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
    return this.agents.map(({ stderr }, host) => `--- host-${host}\n${stderr.slice(-4_000)}\n`).join('')
  }

  #start(host: number, command: readonly string[], env = {}, cwd = this.project.folder): TestProcess {
    return this.hosts.start(host, command, { cwd, env: { ...this.project.env, ...env } })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const pids = () => [...APP_HOSTS, HUB, EDGE].flatMap(host => this.hosts.processesOn(host))
    // A process may end by itself after the listing.
    await eventually(() => pids().map(pid => process.kill(pid, 'SIGKILL')).length === 0, PATIENCE)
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
