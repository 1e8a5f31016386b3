import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { inCache } from '../queues/harness/install.ts'
import { addressOf, CONCLAVE, Hosts } from '../support/hosts.ts'

export const KEYS = 50
/** The hubs have the hosts before these. */
export const WORKER_HOSTS = [3, 4] as const
const PRODUCER_HOST = 5
const HOSTS = [0, 1, 2, ...WORKER_HOSTS, PRODUCER_HOST]
const PORT = 7000
/** Under load, each key starts a task more often than this. */
const STALL_MS = 2_000
/** Longer than the three minutes of 0.5.0, so that a missed goal has a figure. */
const PATIENCE = { timeoutMs: 300_000, everyMs: 20 }

const programOf = (name: string): string => fileURLToPath(new URL(`../../hub/${name}.mjs`, import.meta.url))

/** What the handlers of one worker have printed. */
export interface KeyWorker {
  readonly startsAtMs: Map<string, number[]>
  running: number
  aborted: number
}

/** One hub or three with default settings, workers and a producer, on hosts that are network namespaces. */
export class Scene implements AsyncDisposable {
  readonly #hosts = new Hosts(HOSTS.length)
  readonly #folder = temporaryFolder()
  readonly #addresses: readonly string[]
  readonly #env: Record<string, string>
  readonly #hubs: TestProcess[] = []
  readonly #others: TestProcess[] = []
  #producer: TestProcess | undefined

  constructor(hubs: 1 | 3) {
    this.#addresses = HOSTS.slice(0, hubs).map(host => `${addressOf(host)}:${PORT}`)
    const init = ['hub', 'init', hubs === 1 ? '--address' : '--peers', this.#addresses.join()]
    const made = execFileSync(process.execPath, [CONCLAVE[1]!, ...init], { encoding: 'utf8' })
    this.#env = Object.fromEntries(
      [...made.matchAll(/^(\w+)=(.*)/gm)].map(([, name, value]) => [name!, value!]),
    )
  }

  /** Starts the hubs, and resolves when they serve. */
  async serve(): Promise<void> {
    const peers = [
      '--peers',
      this.#addresses.join(),
      '--store',
      join(this.#folder.path, 'store'),
      '--memory',
      '2GB',
    ]
    for (const host of this.#addresses.keys()) {
      const place = [
        '--data',
        join(this.#folder.path, `${host}`),
        '--host',
        addressOf(host),
        '--port',
        `${PORT}`,
      ]
      const command = [...CONCLAVE, 'hub', ...place, ...(this.#addresses.length > 1 ? peers : [])]
      this.#hubs[host] = this.#hosts.start(host, command, { env: this.#env })
    }
    for (const hub of this.#hubs)
      await this.#until('a hub that serves', () => hub.stderr.includes('The hub serves'), hub)
  }

  /** Stops the single hub with SIGTERM. */
  async stop(): Promise<void> {
    const { code } = await this.#hubs[0]!.terminate(PATIENCE.timeoutMs)
    if (code !== 0) throw new Error(`the hub has not stopped in order: ${this.#hubs[0]!.stderr}`)
  }

  /** Starts a worker in its own pid namespace. */
  async work(host: number, slots: number): Promise<KeyWorker> {
    const child = this.#hosts.startContained(host, this.#commandOf('key-worker', slots))
    this.#others.push(child)
    await child.line(line => line === 'ready' || undefined)
    const worker: KeyWorker = { startsAtMs: new Map(), running: 0, aborted: 0 }
    const count = (line: string): void => {
      const [event, key] = line.split(' ') as [string, string]
      worker.running += event === 'start' ? 1 : -1
      if (event === 'abort') worker.aborted++
      if (event === 'start' && key.startsWith('key-'))
        worker.startsAtMs.set(key, [...(worker.startsAtMs.get(key) ?? []), performance.now()])
    }
    // This reads all lines, and rejects at the end of the process.
    child.line(count).catch(() => {})
    return worker
  }

  /** Starts the load. `endless` further tasks with order keys never end. */
  produce(endless = 0): void {
    this.#producer = this.#hosts.start(PRODUCER_HOST, this.#commandOf('key-producer', KEYS, endless))
    this.#others.push(this.#producer)
  }

  leadingHost(): Promise<number> {
    const leader = (): string => this.#producer!.stdout.trim().split('\n').at(-1)!
    return this.#until('a leader', () => HOSTS.find(host => leader().includes(`@${addressOf(host)}:`)))
  }

  /** Resolves when each key has lately started a task on one of these workers, and after `sinceMs`. */
  async untilKeysRun(workers: readonly KeyWorker[], sinceMs = performance.now()): Promise<void> {
    await this.#until('a task of each key', () => {
      const fromMs = Math.max(sinceMs, performance.now() - STALL_MS)
      const recent = workers.flatMap(({ startsAtMs }) =>
        [...startsAtMs].filter(([, all]) => all.at(-1)! > fromMs),
      )
      return new Set(recent.map(([key]) => key)).size === KEYS
    })
  }

  /** Resolves to the time from which all keys go on. A key can still reach a lost worker after the fault, so its last stall counts. */
  async keysGoOnAtMs(survivor: KeyWorker, faultAtMs: number): Promise<number> {
    await this.untilKeysRun([survivor], faultAtMs + 2 * STALL_MS)
    const resumptions = [...survivor.startsAtMs.values()].map(all =>
      all
        .filter(atMs => atMs > faultAtMs)
        .findLast((atMs, i, later) => i === 0 || atMs - later[i - 1]! > STALL_MS)!,
    )
    return Math.max(...resumptions)
  }

  /** Signals all processes of a host. */
  signal(host: number, signal: NodeJS.Signals): void {
    for (const pid of this.#hosts.processesOn(host)) {
      try {
        process.kill(pid, signal)
      } catch (error) {
        // A process ends with its parent.
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
      }
    }
  }

  /** Silently loses all packets from and to these hosts. Returns a function that ends this. */
  cutOff(...hosts: readonly number[]): () => void {
    for (const host of hosts)
      for (const other of HOSTS.filter(each => each !== host)) {
        this.#hosts.losePackets(host, other)
        this.#hosts.losePackets(other, host)
      }
    return () => HOSTS.forEach(host => this.#hosts.deliverPackets(host))
  }

  /** Loses this share of the packets that reach the single hub or a worker. Not every kernel has `tc netem`. */
  async loseShare(percent: number): Promise<void> {
    const chain = 'add table inet loss; add chain inet loss in { type filter hook input priority 0; }'
    const rule = `add rule inet loss in iifname cable numgen random mod 100 < ${percent} drop`
    for (const host of [0, ...WORKER_HOSTS]) {
      const nft = this.#hosts.start(host, [
        inCache('programs', 'nftables', 'run', 'nft'),
        `${chain}; ${rule}`,
      ])
      if ((await nft.ended).code !== 0) throw new Error(`nft cannot drop packets here: ${nft.stderr}`)
    }
  }

  #commandOf(program: string, ...args: readonly number[]): readonly string[] {
    return [process.execPath, programOf(program), this.#env['CONCLAVE_CONNECT']!, ...args.map(String)]
  }

  /** Rejects at once if the process ends on which the condition depends. */
  async #until<T>(what: string, find: () => T | undefined | false, needed = this.#producer!): Promise<T> {
    const found = await eventually(() => !needed.isRunning || find(), { ...PATIENCE, what })
    if (!needed.isRunning) throw new Error(`a process has ended before ${what}: ${needed.stderr}`)
    return found as T
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of HOSTS) this.signal(host, 'SIGKILL')
    await Promise.all([...this.#hubs, ...this.#others].map(each => each.kill()))
    this.#hosts[Symbol.dispose]()
    await this.#folder.remove()
  }
}
