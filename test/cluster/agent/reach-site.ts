import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { expect, onTestFailed } from 'vitest'
import { SteadyLoad } from '../../../bench/service/steady-load.ts'
import { root } from '../../architecture/repository.ts'
import { addressOf, Hosts } from '../support/hosts.ts'

export const MACHINES: readonly number[] = [0, 1, 2]
export const PATIENCE = { timeoutMs: 120_000, everyMs: 250 }
const HUB = 3
const NFT = join(root, '.cache/programs/nftables/run/nft')
const commandOf = (build: string) => [process.execPath, join(build, 'packages/conclave/bin/conclave.js')]

/** `host-1:4711 …` gives the machine 1 and the port 4711. */
export function replicaIn(answer: string): { readonly machine: number; readonly port: number } {
  const [, machine, port] = /^host-(\d):(\d+)/.exec(answer)!
  return { machine: Number(machine), port: Number(port) }
}

/** Three machines that run `reach-fixture.mjs` under agents, and a hub on a fourth. Needs the tags `root` and `nftables`. */
export class ReachSite implements AsyncDisposable {
  readonly hosts = new Hosts(HUB + 1)
  readonly #folder = temporaryFolder()
  readonly #processes: TestProcess[] = []
  readonly #env: Record<string, string> = { HOME: this.#folder.path }
  readonly #loads = new Set<SteadyLoad>()

  constructor() {
    onTestFailed(() => void process.stderr.write(this.#processes.map(({ stderr }) => stderr).join('\n')))
  }

  async startHub(build = root): Promise<void> {
    const init = [...commandOf(build).slice(1), 'hub', 'init', '--address', `${addressOf(HUB)}:7000`]
    const made = execFileSync(process.execPath, init, { encoding: 'utf8' })
    for (const [, name, value] of made.matchAll(/^(\w+)='?([^'\n]*)/gm)) this.#env[name!] = value!
    const flags = ['--data', join(this.#folder.path, 'hub'), '--host', '0.0.0.0']
    const hub = this.#start(HUB, [...commandOf(build), 'hub', ...flags])
    await eventually(() => hub.stderr.includes('The hub serves'), PATIENCE)
  }

  /** Resolves when the machine answers searches. So the first machine leads. */
  async startAgent(machine: number, { count = 1, agent = root, replica = root } = {}): Promise<void> {
    const flags = ['--name', 'shop', '-n', String(count), '--listen', '0.0.0.0:3000']
    const program = [process.execPath, join(root, 'test/cluster/agent/reach-fixture.mjs')]
    this.#start(
      machine,
      [...commandOf(agent), 'up', ...flags, '--connected-path', '/connected', '--', ...program],
      {
        BUILD: replica,
        XDG_DATA_HOME: join(this.#folder.path, `data-${machine}`),
      },
    )
    this.#processes.push(await this.hosts.reach(machine, 3000, this.#socketOf(machine)))
    await eventually(() => this.ask(machine, '/search'), PATIENCE)
  }

  async get(machine: number, path: string): Promise<Response> {
    const sent = get({ socketPath: this.#socketOf(machine), path, agent: false })
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return new Response(await text(response), { status: response.statusCode! })
  }

  async ask(machine: number, path: string): Promise<string> {
    const response = await this.get(machine, path)
    if (!response.ok) throw new Error(await response.text())
    return response.text()
  }

  /** The status of each machine's `--connected-path`. */
  checks(machines = MACHINES): Promise<number[]> {
    return Promise.all(machines.map(async machine => (await this.get(machine, '/connected')).status))
  }

  load(machine: number, path: string): SteadyLoad {
    const load = new SteadyLoad(() => this.get(machine, path), { callers: 2, pauseMs: 400 })
    this.#loads.add(load)
    return load
  }

  /** Drops the packets that reach the machine from the network, and match an expression of nftables. */
  drop(machine: number, match: string): Promise<void> {
    const chain = 'add table inet test; add chain inet test in { type filter hook input priority 0; }'
    return this.#nft(machine, `${chain}; add rule inet test in iifname cable ${match} drop`)
  }

  repair(machine: number): Promise<void> {
    return this.#nft(machine, 'delete table inet test')
  }

  /** The witnesses' records, by machine. */
  async records(): Promise<Record<number, { reached: string[]; unreached: string[] }>> {
    const program = `import { connectCluster } from 'conclave'
      const cluster = await connectCluster()
      const folder = '/service-problems/shop/reach'
      const { children } = await cluster.zk.getChildren(folder).catch(() => ({ children: [] }))
      for (const name of children.filter(each => each.startsWith('from-')))
        console.log(String((await cluster.zk.getData(folder + '/' + name)).data))
      await cluster.close()`
    const reader = this.#start(HUB, [process.execPath, '--input-type=module', '-e', program])
    expect((await reader.ended).code, reader.stderr).toBe(0)
    const records = reader.stdout.split('\n').flatMap(line => (line === '' ? [] : JSON.parse(line)))
    return Object.fromEntries(
      records.map(record => [MACHINES.map(addressOf).indexOf(record.machine), record]),
    )
  }

  async #nft(machine: number, command: string): Promise<void> {
    const nft = this.hosts.start(machine, [NFT, command])
    expect((await nft.ended).code, nft.stderr).toBe(0)
  }

  #socketOf(machine: number): string {
    return join(this.#folder.path, `port-${machine}`)
  }

  #start(host: number, command: readonly string[], env: Record<string, string> = {}): TestProcess {
    const started = this.hosts.start(host, command, {
      cwd: join(root, 'packages/conclave'),
      env: { ...this.#env, ...env },
    })
    this.#processes.push(started)
    return started
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopping = [...this.#loads].map(load => load.stop())
    const pids = () => [...MACHINES, HUB].flatMap(host => this.hosts.processesOn(host))
    for (const each of this.#processes) each.signal('SIGKILL')
    await eventually(() => pids().map(pid => process.kill(pid, 'SIGKILL')).length === 0)
    await Promise.all(stopping)
    this.hosts[Symbol.dispose]()
    await this.#folder.remove()
  }
}
