import { execFileSync } from 'node:child_process'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, findZooKeeper, temporaryFolder, type TestProcess } from '@conclave/testing'
import { addressOf, CONCLAVE, Hosts } from './hosts.ts'

const SERVERS = [0, 1, 2]
/** The host of the prober and of the name server. */
const CLIENT = 3
const NAMES = SERVERS.map(host => `server-${host}`)
/** The links between nodes ping every five seconds. */
const IDLE_SECONDS = 8
const PATIENCE = { timeoutMs: 120_000, everyMs: 100 }

/** Tests load this file from its source, and benchmarks from `dist`. */
const inRoot = (path: string): string =>
  fileURLToPath(import.meta.url.replace(/bench\/(dist\/)?support\/[^/]+$/, path))

/** Three hubs, or the servers of `ensemble init`, on hosts that have a stateful firewall and find each other by DNS. Needs root. */
export class GuardedSite implements AsyncDisposable {
  readonly #hosts = new Hosts(CLIENT + 1)
  readonly #folder = temporaryFolder()
  readonly #kind: 'hubs' | 'ensemble'
  readonly #env: Record<string, string>
  readonly #servers: TestProcess[] = []
  readonly #nameServer: TestProcess
  #prober: TestProcess | undefined

  constructor(kind: 'hubs' | 'ensemble', env: Record<string, string> = {}) {
    this.#kind = kind
    this.#env = { ...env }
    writeFileSync(this.#path('resolv.conf'), `nameserver ${addressOf(CLIENT)}\n`)
    this.publish(SERVERS.map(addressOf))
    const program = inRoot('bench/hub/name-server.mjs')
    this.#nameServer = this.#start(CLIENT, [process.execPath, program, this.#path('addresses')])
  }

  /** Makes each server's host drop the packets of connections that have been idle for a few seconds. Call it before `serve`. */
  async forgetIdleConnections(): Promise<void> {
    const chain = 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }'
    const script = `cd /proc/sys/net/netfilter
      "$0" '${chain}; add rule inet wall in iifname cable ct state invalid drop'
      echo 0 >nf_conntrack_tcp_loose; echo ${IDLE_SECONDS} >nf_conntrack_tcp_timeout_established`
    for (const host of SERVERS)
      await this.#run(host, ['sh', '-ec', script, inRoot('.cache/programs/nftables/run/nft')])
  }

  /** Resolves when probes succeed, and a firewall would have forgotten the connections of the election. */
  async serve(): Promise<void> {
    await eventually(() => this.#nameServer.stdout.includes('ready'), {
      ...PATIENCE,
      what: 'the name server',
    })
    const connect = this.#kind === 'hubs' ? this.#initHubs() : this.#initEnsemble()
    for (const host of SERVERS) this.start(host)
    await this.leadingHost()
    if (this.#kind === 'hubs')
      await eventually(() => this.#servers.every(({ stderr }) => stderr.includes('The hub serves')), PATIENCE)
    this.#prober = this.#start(CLIENT, [
      process.execPath,
      inRoot('bench/hub/prober.mjs'),
      this.#kind,
      connect,
    ])
    await this.longestGapMs(IDLE_SECONDS * 1_000 + 1_000)
  }

  /** Starts the hub or the server of a host. */
  start(host: number): void {
    const { java, classPath } = findZooKeeper()!
    const folder = this.#path(NAMES[host]!)
    const hub = ['hub', '--peers', NAMES.join(), '--data', folder, '--store', this.#path('store')]
    const main = [
      '-cp',
      classPath,
      'org.apache.zookeeper.server.quorum.QuorumPeerMain',
      join(folder, 'zoo.cfg'),
    ]
    this.#servers[host] = this.#start(
      host,
      this.#kind === 'hubs'
        ? [...CONCLAVE, ...hub, '--memory', '2GB']
        : ['bash', join(folder, 'run-server.sh'), java, '-Xmx256m', ...main],
    )
  }

  /** Lets DNS give these addresses for the three names. */
  publish(addresses: readonly string[]): void {
    writeFileSync(this.#path('addresses.new'), JSON.stringify(addresses))
    renameSync(this.#path('addresses.new'), this.#path('addresses'))
  }

  /** Starts a stopped host with another address, and does not tell DNS. */
  startAt(host: number, address: string): void {
    this.#hosts.reset(host, address)
    this.start(host)
  }

  async isReady(host: number): Promise<boolean> {
    const ask = "fetch('http://127.0.0.1:7000/readyz').then(({ ok }) => ok, () => false).then(console.log)"
    return (await this.#run(host, [process.execPath, '-e', ask])).includes('true')
  }

  logOf(host: number): string {
    return this.#servers[host]!.stderr
  }

  silenceDns(): void {
    this.#nameServer.signal('SIGSTOP')
  }

  /** The host closes no connection. */
  async lose(host: number): Promise<void> {
    this.#hosts.disconnect(host)
    await this.stop(host)
  }

  /** The host closes its connections, so the other servers dial it again. */
  async stop(host: number): Promise<void> {
    this.#kill(host)
    await this.#servers[host]!.ended
  }

  /** Waits until the servers of these hosts follow one of them. */
  leadingHost(hosts: readonly number[] = SERVERS): Promise<number> {
    const port = this.#kind === 'hubs' ? 7014 : 2181
    const ask = [
      'bash',
      '-c',
      `exec 3<>/dev/tcp/127.0.0.1/${port} && printf srvr >&3 && timeout 5 cat <&3; :`,
    ]
    const find = async (): Promise<number | undefined> => {
      const answers = await Promise.all(hosts.map(host => this.#run(host, ask)))
      return answers.every(answer => answer.includes('Mode: '))
        ? hosts[answers.findIndex(answer => answer.includes('Mode: leader'))]
        : undefined
    }
    return eventually(find, { ...PATIENCE, everyMs: 500, what: 'a leader of all servers' })
  }

  /** The longest time without a result, from now until a probe that begins after `watchMs` has succeeded. */
  async longestGapMs(watchMs = 0): Promise<number> {
    const [prober, sinceMs] = [this.#prober!, Date.now()]
    const probes = (): number[][] =>
      [...prober.stdout.matchAll(/^(\d+) (\d+)\n/gm)].map(([, ...times]) => times.map(Number))
    const isOver = (): boolean => !prober.isRunning || (probes().at(-1)?.[0] ?? 0) > sinceMs + watchMs
    await eventually(isOver, { ...PATIENCE, what: 'a result' })
    if (!prober.isRunning) throw new Error(`the prober has ended: ${prober.stderr}`)
    const ends = probes().flatMap(([, endMs]) => (endMs! > sinceMs ? endMs! : []))
    return Math.max(...ends.map((endMs, i) => endMs - (ends[i - 1] ?? sinceMs)))
  }

  get logs(): string {
    return this.#servers
      .map(({ stdout, stderr }, i) => `--- ${NAMES[i]}\n${(stdout + stderr).slice(-3_000)}`)
      .join('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of [...SERVERS, CLIENT]) this.#kill(host)
    await Promise.all([...this.#servers, this.#nameServer, this.#prober].map(async each => each?.ended))
    this.#hosts[Symbol.dispose]()
    await this.#folder.remove()
  }

  #initHubs(): string {
    for (const [, name, value] of this.#conclave('hub', 'init', '--peers', NAMES.join()).matchAll(
      /^(\w+)='?([^'\n]*)/gm,
    ))
      this.#env[name!] = value!
    return this.#env['CONCLAVE_CONNECT']!
  }

  #initEnsemble(): string {
    this.#conclave('ensemble', 'init', '--hosts', NAMES.join(), '--out', this.#folder.path)
    for (const name of NAMES) {
      const [folder, config] = [this.#path(name), this.#path(`${name}/zoo.cfg`)]
      writeFileSync(config, readFileSync(config, 'utf8').replace(/^dataDir=.*/m, `dataDir=${folder}`))
    }
    return NAMES.join()
  }

  #conclave(...args: string[]): string {
    return execFileSync(CONCLAVE[0]!, [CONCLAVE[1]!, ...args], { encoding: 'utf8', stdio: 'pipe' })
  }

  /** The program has mounts of its own, so the machine keeps its resolver. */
  #start(host: number, command: readonly string[]): TestProcess {
    const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    const entrance = ['unshare', '--mount', 'sh', '-c', script, this.#path('resolv.conf')]
    return this.#hosts.start(host, [...entrance, ...command], {
      env: this.#env,
      hostName: NAMES[host] ?? 'client',
    })
  }

  async #run(host: number, command: readonly string[]): Promise<string> {
    const program = this.#hosts.start(host, command)
    if ((await program.ended).code !== 0)
      throw new Error(`${command.join(' ')} has failed: ${program.stderr}`)
    return program.stdout
  }

  #kill(host: number): void {
    for (const pid of this.#hosts.processesOn(host)) {
      try {
        process.kill(pid, 'SIGKILL')
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
    }
  }

  #path(name: string): string {
    return join(this.#folder.path, name)
  }
}
