import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { askServer } from '@conclave/client'
import { nodePlatform } from '@conclave/core'
import { eventually, TemporaryFolder, type TestProcess } from '@conclave/testing'
import { S3Server } from '../../../../../bench/support/s3-server.ts'
import { QUICK_JAVA } from '../../../../../bench/support/three-hubs.ts'
import { SERVER_PORT, startEnsembleServer } from '../../../support/ensemble-server.ts'
import { addressOf, Hosts } from '../../../support/hosts.ts'
import { Firewall } from './firewall.ts'
import { Journal } from './journal.ts'
import { Services } from './services.ts'

/** Each of these hosts has a server, two holders, a worker with handlers, and a `conclave lock`. */
export const HOSTS = [0, 1, 2]
/** No fault affects the host of the submitters. */
const CLIENT_HOST = 3
const WALL_HOST = 4
/** The hubs have this host and the next ones. */
export const HUB_HOST = 5
const HUB_PORT = 7000
/** Some faults of a mix are shorter than this, and some are longer. */
const WORKER_TIMEOUT_MS = 8_000
/** Handlers must outlast the restart of a hub whose server is slow. */
const LONG_WORKER_TIMEOUT_MS = 30_000
/** The server of a single hub with `--connect` has this host. */
const SERVER_HOST = HUB_HOST + 1
const SLOW_PORT = SERVER_PORT + 1

/** `near` knows only the server of its host, so it shares that server's fate. `roaming` knows all servers. */
export const HOLDER_KINDS = ['near', 'roaming'] as const
export const NODE_PORTS = '7000-7002'
const FIRST_NODE_PORT = 7000
const STORE_PORT = 9000
const STORE_PREFIX = 'chaos'
/** The worker of this host has `lead: false`. */
const PORTLESS_HOST = 1
/** Shorter than `syncLimit`, so that a follower which is cut off outlives the sessions of its clients. */
const SESSION_TIMEOUT_MS = 4_000

/** Only for runs that hang. A busy machine takes a minute to start all processes. */
export const PATIENCE_MS = 120_000

/** The built clone whose programs run. Another one shows what the checker finds in an earlier release. */
const CLONE = resolve(
  process.env['CONCLAVE_CLONE'] ?? fileURLToPath(new URL('../../../../..', import.meta.url)),
)
const PACKAGES = encodeURIComponent(pathToFileURL(join(CLONE, 'packages')).href)
const LIBRARY = new URL(`../programs/library.mjs?packages=${PACKAGES}`, import.meta.url).href
const COMMAND = join(CLONE, 'packages/conclave/bin/conclave.js')
export const HAS_HANDLERS = existsSync(join(CLONE, 'packages/cluster/src/node/handlers'))
export const HAS_STORES = ['host/src/s3', 'conclave/src/s3', 'conclave/src/library/s3'].some(folder =>
  existsSync(join(CLONE, 'packages', folder)),
)

const EFFECTS: Partial<Record<NodeJS.Signals, 'dead' | 'frozen' | 'thawed'>> = {
  SIGKILL: 'dead',
  SIGSTOP: 'frozen',
  SIGCONT: 'thawed',
}

const programOf = (name: string): string => fileURLToPath(new URL(`../programs/${name}`, import.meta.url))
const serverOf = (host: number): string => `${addressOf(host)}:${SERVER_PORT}`
const ALL_SERVERS = HOSTS.map(serverOf).join()

export interface SetUp {
  /** So many hubs take the place of the ensemble. */
  readonly hubs?: number
  /** The single hub uses a server on another host, whose answers a fault can delay. */
  readonly hasRemoteServer?: boolean
}

/** What the nodes of a host lose when the host is replaced: their address, their host name and their disk. */
interface Machine {
  readonly number: number
  readonly address: string
  readonly folder: string
}

/**
 * Three hosts with an ensemble of Apache ZooKeeper and with holders, and a fourth host that submits jobs and adds to queues. One hub or three, on
 * hosts of their own, can take the place of the ensemble.
 */
export class Site implements AsyncDisposable {
  readonly hubs: number
  readonly hasRemoteServer: boolean
  readonly workerTimeoutMs: number
  readonly hosts: Hosts
  readonly firewall: Firewall
  readonly services = new Services()
  readonly #folder = new TemporaryFolder()
  readonly journal = new Journal(this.#pathOf('journal'))
  readonly #machines: Machine[] = []
  /** The processes that are no services. */
  readonly #others: TestProcess[] = []
  #machineCount = 0
  #runnerCount = 0
  #s3: S3Server | undefined
  #hubUrl: string | undefined

  constructor({ hubs = 0, hasRemoteServer = false }: SetUp = {}) {
    this.hubs = hubs
    this.hasRemoteServer = hasRemoteServer
    this.workerTimeoutMs = hasRemoteServer ? LONG_WORKER_TIMEOUT_MS : WORKER_TIMEOUT_MS
    this.hosts = new Hosts(hasRemoteServer ? SERVER_HOST + 1 : HUB_HOST + hubs)
    this.firewall = new Firewall(this.hosts, [...HOSTS, CLIENT_HOST], WALL_HOST)
  }

  get hasHub(): boolean {
    return this.hubs > 0
  }

  dataOfHub(hub: number): string {
    return this.#pathOf(`hub-${hub}`)
  }

  /** Call this before `start`, because the programs inherit the credentials. */
  async startStore(): Promise<void> {
    this.#s3 = await S3Server.start()
    this.#others.push(await this.hosts.offer(CLIENT_HOST, STORE_PORT, this.#s3.socket))
  }

  /** Kills or freezes the store. Resolves to a function that brings it back. */
  async stopStore(how: 'kill' | 'freeze'): Promise<() => unknown> {
    const s3 = this.#s3!
    if (how === 'freeze') process.kill(s3.pid, 'SIGSTOP')
    else await s3.stop()
    return () => (how === 'freeze' ? process.kill(s3.pid, 'SIGCONT') : s3.restart())
  }

  async storedBytes(): Promise<number> {
    return (await this.#s3!.objects(STORE_PREFIX)).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Starts `programs/backlogger.mjs`. */
  backlogger(): TestProcess {
    const store = `s3://conclave/${STORE_PREFIX}?endpoint=http://${addressOf(CLIENT_HOST)}:${STORE_PORT}&allowHttp=true`
    return this.#startClient('backlogger.mjs', { store, file: this.#pathOf('digests') })
  }

  async #startHub(): Promise<void> {
    const addresses = HOSTS.slice(0, this.hubs).map(hub => `${addressOf(HUB_HOST + hub)}:${HUB_PORT}`)
    const init = [COMMAND, 'hub', 'init', this.hubs === 1 ? '--address' : '--peers', addresses.join()]
    const printed = execFileSync(process.execPath, init, { encoding: 'utf8', stdio: 'pipe' })
    const variables = [...printed.matchAll(/^(\w+)='?([^'\n]*)/gm)].map(
      ([, name, value]) => [name!, value!] as const,
    )
    const { CONCLAVE_CONNECT: url, ...env } = Object.fromEntries(variables)
    const peers =
      this.hubs === 1
        ? []
        : ['--peers', addresses.join(), '--store', this.#pathOf('store'), '--memory', '2GB']
    const server = this.hasRemoteServer ? await this.#startRemoteServer() : []
    this.#hubUrl = url
    for (const hub of addresses.keys()) {
      const place = [
        '--data',
        this.dataOfHub(hub),
        '--host',
        addressOf(HUB_HOST + hub),
        '--port',
        `${HUB_PORT}`,
      ]
      const command = [
        process.execPath,
        COMMAND,
        'hub',
        ...place,
        ...peers,
        ...server,
        '--worker-timeout',
        `${this.workerTimeoutMs}ms`,
      ]
      this.services.start(`hub ${hub}`, () =>
        this.hosts.start(HUB_HOST + hub, command, { env: { ...env, ...QUICK_JAVA } }),
      )
    }
    await this.untilHubsServe()
  }

  /** Resolves to the options for the hub. */
  async #startRemoteServer(): Promise<readonly string[]> {
    const server = [process.execPath, COMMAND, 'server', '--data-dir', this.#pathOf('server')]
    this.services.start('server', () => this.hosts.start(SERVER_HOST, server))
    const options = {
      host: addressOf(SERVER_HOST),
      port: SLOW_PORT,
      serverPort: SERVER_PORT,
      flag: this.#pathOf('slow'),
    }
    const relay = this.hosts.start(SERVER_HOST, [
      process.execPath,
      programOf('slow-relay.mjs'),
      JSON.stringify(options),
    ])
    this.#others.push(relay)
    await relay.line(line => line === 'ready' || undefined)
    return ['--connect', `${options.host}:${SLOW_PORT}`, '--store', this.#pathOf('store')]
  }

  /** Lets the remote server take long to read the registry of workers. Returns a function that ends this. */
  slowRegistry(): () => void {
    writeFileSync(this.#pathOf('slow'), '')
    return () => rmSync(this.#pathOf('slow'))
  }

  async untilHubsServe(): Promise<void> {
    const serves = ({ stdout, stderr }: TestProcess): boolean => (stdout + stderr).includes('The hub serves')
    for (let hub = 0; hub < this.hubs; hub++)
      await eventually(() => serves(this.services.processOf(`hub ${hub}`)), {
        what: `hub ${hub}`,
        timeoutMs: PATIENCE_MS,
      })
  }

  /** Signals a hub and its server. */
  signalHost(hub: number, signal: NodeJS.Signals, except?: number): void {
    for (const pid of this.hosts.processesOn(HUB_HOST + hub))
      if (pid !== except) spawnSync('kill', [`-${signal}`, `${pid}`])
  }

  async #startEnsemble(): Promise<void> {
    for (const host of HOSTS) {
      const folder = this.#pathOf(`server-${host}`)
      this.services.start(`server ${host}`, () => startEnsembleServer(this.hosts, HOSTS, host, folder))
      this.#others.push(await this.hosts.reach(host, SERVER_PORT, this.#pathOf(`relay-${host}`)))
    }
    await this.quorumLeader()
  }

  /** Resolves when the ensemble or the hub serves. The holders are then starting. */
  async start(): Promise<void> {
    this.favour('nobody')
    await (this.hasHub ? this.#startHub() : this.#startEnsemble())
    for (const host of HOSTS) {
      this.#startMachine(host)
      const options = [
        '--connect',
        this.#hubUrl ?? serverOf(host),
        '--session-timeout',
        `${SESSION_TIMEOUT_MS}ms`,
      ]
      const program = [
        'sh',
        programOf('heartbeat.sh'),
        String(host),
        this.journal.path,
        this.#pathOf('favourite'),
      ]
      const command = [process.execPath, COMMAND, 'lock', '/rights/command', ...options, '--', ...program]
      this.services.start(`${host}-command`, () => this.hosts.start(host, command))
    }
  }

  /** The host of ZooKeeper's leader. Waits until the other two servers follow it. */
  quorumLeader(): Promise<number> {
    const modeOf = async (host: number): Promise<string> => {
      const answer = await askServer(nodePlatform, { host: this.#pathOf(`relay-${host}`), port: 0 }, 'srvr')
      return /^Mode: (\w+)/m.exec(answer)?.[1] ?? 'none'
    }
    const find = async (): Promise<number | false> => {
      const modes = await Promise.all(HOSTS.map(modeOf))
      return [...modes].sort().join() === 'follower,follower,leader' && modes.indexOf('leader')
    }
    return eventually(find, { what: 'a complete ensemble', timeoutMs: PATIENCE_MS, everyMs: 200 })
  }

  /** Apache's server exits when it cannot write. It does not start with the empty files that it leaves then. */
  fillDiskOfServer(host: number): () => void {
    const folder = join(this.#pathOf(`server-${host}`), 'data', 'version-2')
    return this.services.fillDisk(`server ${host}`, () => {
      const paths = readdirSync(folder).map(name => join(folder, name))
      for (const path of paths) if (statSync(path).size === 0) rmSync(path)
    })
  }

  /** The name of a holder, in the journal and as a service. It begins with the number of its host. */
  holderOn(host: number, kind: (typeof HOLDER_KINDS)[number]): string {
    return `${host}-${kind}-${this.#machines[host]!.number}`
  }

  /** The names of the workers with handlers on a host: one, unless the clone is from before handlers. They know all servers. */
  workersOn(host: number): readonly string[] {
    return HAS_HANDLERS ? [`${host}-roaming-worker-${this.#machines[host]!.number}`] : []
  }

  /** The names of the workers with `programs/runner.mjs` on a host: one, if the site has a hub. */
  runnersOn(host: number): readonly string[] {
    return this.hasHub ? [`${host}-runner-${this.#machines[host]!.number}`] : []
  }

  /** The names of the holders and workers of a host. */
  nodesOn(host: number): readonly string[] {
    return [
      ...HOLDER_KINDS.map(kind => this.holderOn(host, kind)),
      ...this.workersOn(host),
      ...this.runnersOn(host),
    ]
  }

  /** The address on which the nodes of a host listen. */
  nodeAddressOf(host: number): string {
    return this.#machines[host]!.address
  }

  /** Lets a holder keep the rights that it gets. The `conclave lock` of its host keeps its lock, too. */
  favour(holder: string): void {
    writeFileSync(this.#pathOf('next-favourite'), `${holder}\n`)
    renameSync(this.#pathOf('next-favourite'), this.#pathOf('favourite'))
  }

  /** Replaces the nodes of a host as Kubernetes does. `untilReady` waits for the new nodes. */
  async replace(host: number, untilReady: () => Promise<unknown>): Promise<void> {
    const { address, folder } = this.#machines[host]!
    const nodes = this.nodesOn(host)
    this.#startMachine(host)
    await untilReady()
    await Promise.all(nodes.map(name => this.services.stop(name, PATIENCE_MS)))
    rmSync(folder, { recursive: true, force: true })
    this.hosts.ip(host, `address delete ${address}/24 dev cable`)
  }

  /** Starts `programs/crowder.mjs`, unless the flows of the clone cannot wait for room. */
  crowder(): TestProcess | undefined {
    const canWait = existsSync(join(CLONE, 'packages/cluster/src/queues/state/flow-gate.ts'))
    return canWait ? this.#startClient('crowder.mjs', {}) : undefined
  }

  /** Starts `programs/submitter.mjs`. */
  submitter(mode: 'stream' | 'keep' | 'read', jobId?: string): TestProcess {
    return this.#startClient('submitter.mjs', { mode, jobId })
  }

  /** Starts `programs/producer.mjs`, unless the clone is from before queues. */
  producer(): TestProcess | undefined {
    const hasQueues = existsSync(join(CLONE, 'packages/cluster/src/queues'))
    return hasQueues ? this.#startClient('producer.mjs', {}) : undefined
  }

  /** Starts `programs/feeder.mjs`, if the site has a hub. */
  feeder(): TestProcess | undefined {
    return this.hasHub ? this.#startClient('feeder.mjs', {}) : undefined
  }

  /** Starts `programs/restorer.mjs`, unless the clone is from before backups. A hub serves no second cluster to restore. */
  restorer(): TestProcess | undefined {
    const hasBackups = ['backup', 'operations/backup'].some(folder =>
      existsSync(join(CLONE, 'packages/cluster/src', folder)),
    )
    return hasBackups && !this.hasHub
      ? this.#startClient('restorer.mjs', { folder: this.#pathOf('restorer') })
      : undefined
  }

  #startClient(program: string, own: object): TestProcess {
    const options = {
      library: LIBRARY,
      connect: this.#hubUrl ?? ALL_SERVERS,
      journal: this.journal.path,
      ...own,
    }
    const command = [process.execPath, programOf(program), JSON.stringify(options)]
    this.#others.push(this.hosts.start(CLIENT_HOST, command))
    return this.#others.at(-1)!
  }

  #startMachine(host: number): void {
    const number = this.#machineCount++
    const machine = {
      number,
      address: addressOf(100 + (number % 100)),
      folder: this.#pathOf(`disk-${number}`),
    }
    this.#machines[host] = machine
    this.hosts.ip(host, `address add ${machine.address}/24 dev cable`)
    for (const [index, name] of this.nodesOn(host).entries()) {
      if (this.runnersOn(host).includes(name)) {
        this.services.start(name, () => this.#startRunner(host, name, `machine-${number}`))
        continue
      }
      const kind = HOLDER_KINDS[index]
      const options = {
        library: LIBRARY,
        name,
        connect: this.#hubUrl ?? (kind === 'near' ? serverOf(host) : ALL_SERVERS),
        sessionTimeoutMs: SESSION_TIMEOUT_MS,
        lead: host !== PORTLESS_HOST,
        journal: this.journal.path,
        favourite: this.#pathOf('favourite'),
        place: { host: machine.address, port: FIRST_NODE_PORT + index, valuesFolder: machine.folder },
      }
      const program = programOf(kind === undefined ? 'worker.mjs' : 'holder.mjs')
      const command = [process.execPath, program, JSON.stringify(options)]
      this.services.start(name, () => this.hosts.start(host, command, { hostName: `machine-${number}` }))
    }
  }

  /** A runner cannot write that it is killed or frozen, so the site does. */
  #startRunner(host: number, name: string, hostName: string): TestProcess {
    const worker = `${name}#${this.#runnerCount++}`
    const options = { library: LIBRARY, connect: this.#hubUrl, journal: this.journal.path, worker }
    const command = [process.execPath, programOf('runner.mjs'), JSON.stringify(options)]
    const runner = this.hosts.startContained(host, command, { hostName })
    runner.onSignal = signal => {
      const type = EFFECTS[signal]
      if (type !== undefined) this.journal.note({ type, worker })
    }
    void runner.ended.then(() => this.journal.note({ type: 'dead', worker }))
    return runner
  }

  #pathOf(name: string): string {
    return join(this.#folder.path, name)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.services[Symbol.asyncDispose](), ...this.#others.map(other => other.kill())])
    for (let hub = 0; hub < this.hubs; hub++) this.signalHost(hub, 'SIGKILL')
    await this.#s3?.[Symbol.asyncDispose]()
    this.hosts[Symbol.dispose]()
    this.journal[Symbol.dispose]()
    await this.#folder.remove()
  }
}
