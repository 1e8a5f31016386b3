import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { TestProcess, type TestProcessOptions } from '@conclave/testing'
import { ContainedProcess, CONTAINER } from './contained-process.ts'

/** The command `conclave`, for `Hosts.start`. Tests load this file from its source, and benchmarks from `dist`. */
export const CONCLAVE = [
  process.execPath,
  fileURLToPath(
    import.meta.url.replace(/bench\/(dist\/)?support\/[^/]+$/, 'packages/conclave/bin/conclave.js'),
  ),
]

/** Forwards connections. One end is a Unix socket, which all network namespaces share. */
const RELAY = `
import { connect, createServer } from 'node:net'
const [entrance, target] = JSON.parse(process.argv[1])
createServer(client => {
  const server = connect(target)
  for (const [from, to] of [[client, server], [server, client]]) from.on('error', () => to.destroy()).pipe(to)
}).listen(entrance, () => console.log('ready'))
`

/** No host has this address, so the switch loses what is sent to it. */
const NOBODY = '02:00:00:00:00:00'

type StartOptions = TestProcessOptions & { readonly hostName?: string }

let networks = 0

/** Several hosts on one switch, each with its own name, address and processes. Only root can create them. */
export class Hosts implements Disposable {
  readonly #name = `conclave-${process.pid}-${networks++}`
  readonly #switch = `${this.#name}-switch`
  readonly #count: number

  constructor(count: number) {
    this.#count = count
    ip('netns', 'add', this.#switch)
    ip('-n', this.#switch, 'link', 'add', 'switch', 'type', 'bridge')
    ip('-n', this.#switch, 'link', 'set', 'switch', 'up')
    for (let host = 0; host < count; host++) this.#add(host, addressOf(host))
  }

  #add(host: number, address: string): void {
    const name = this.#namespaceOf(host)
    const port = `port${host}`
    // The MAC address follows from the IP address, so the other hosts' ARP caches stay valid after a reset.
    const mac = [2, 0, ...address.split('.').map(Number)].map(byte => byte.toString(16)).join(':')
    ip('netns', 'add', name)
    const peer = ['peer', 'name', port, 'netns', this.#switch]
    ip('-n', name, 'link', 'add', 'cable', 'address', mac, 'type', 'veth', ...peer)
    ip('-n', this.#switch, 'link', 'set', port, 'master', 'switch', 'up')
    ip('-n', name, 'address', 'add', `${address}/24`, 'dev', 'cable')
    ip('-n', name, 'link', 'set', 'cable', 'up')
    ip('-n', name, 'link', 'set', 'lo', 'up')
  }

  /** Gives a host a new network stack, as a boot does: it has no sockets and no firewall rules. End its processes first. */
  reset(host: number, address: string = addressOf(host)): void {
    ip('-n', this.#switch, 'link', 'delete', `port${host}`)
    ip('netns', 'delete', this.#namespaceOf(host))
    this.#add(host, address)
  }

  #namespaceOf(host: number): string {
    return `${this.#name}-${host}`
  }

  /** The host's network namespace, for `nsenter --net`. */
  namespaceFileOf(host: number): string {
    return `/run/netns/${this.#namespaceOf(host)}`
  }

  /** Starts a `conclave` command on a host. */
  conclave(host: number, ...args: string[]): TestProcess {
    return this.start(host, [...CONCLAVE, ...args])
  }

  /** Starts a program on a host, whose default host name is `host-<number>`. */
  start(host: number, command: readonly string[], options: StartOptions = {}): TestProcess {
    return new TestProcess('ip', [...this.#entranceOf(host, options), ...command], options)
  }

  /** Like `start`, but the program has its own pid namespace. */
  startContained(host: number, command: readonly string[], options: StartOptions = {}): ContainedProcess {
    return new ContainedProcess('ip', [...this.#entranceOf(host, options), ...CONTAINER, ...command], options)
  }

  #entranceOf(host: number, { hostName = `host-${host}` }: StartOptions): readonly string[] {
    const named = ['unshare', '--uts', 'sh', '-c', `hostname ${hostName} && exec "$0" "$@"`]
    return ['netns', 'exec', this.#namespaceOf(host), ...named]
  }

  /** Lets the test itself reach a server on a host through a Unix socket at the path `socket`. */
  reach(host: number, port: number, socket: string): Promise<TestProcess> {
    return this.#relay(host, { path: socket }, { host: addressOf(host), port })
  }

  /** Lets the hosts reach the test's server with this Unix socket at a port of one host. */
  offer(host: number, port: number, socket: string): Promise<TestProcess> {
    return this.#relay(host, { host: addressOf(host), port }, { path: socket })
  }

  async #relay(host: number, entrance: object, target: object): Promise<TestProcess> {
    const args = ['--input-type=module', '-e', RELAY, JSON.stringify([entrance, target])]
    const relay = this.start(host, [process.execPath, ...args])
    await relay.line(line => line === 'ready' || undefined)
    return relay
  }

  /** The ids of all processes on a host. */
  processesOn(host: number): readonly number[] {
    return ip('netns', 'pids', this.#namespaceOf(host)).split('\n').filter(Boolean).map(Number)
  }

  /** The addresses with which a host has open TCP connections. */
  peersOf(host: number): readonly string[] {
    const sockets = ip('netns', 'exec', this.#namespaceOf(host), 'ss', '-Htn', 'state', 'established')
    return sockets.match(/[\d.]+(?=\]?:\d+\s*$)/gm) ?? []
  }

  /** Runs `ip` on a host. Spaces separate the arguments. */
  ip(host: number, command: string): string {
    return ip('-n', this.#namespaceOf(host), ...command.split(' '))
  }

  /** Pulls the cable of a host. Its processes go on. */
  disconnect(host: number): void {
    ip('-n', this.#namespaceOf(host), 'link', 'set', 'cable', 'down')
  }

  /** Plugs the cable in again. */
  connect(host: number): void {
    ip('-n', this.#namespaceOf(host), 'link', 'set', 'cable', 'up')
  }

  /** Loses all packets from one host to another, but none in the other direction. */
  losePackets(from: number, to: number): void {
    const neighbour = [addressOf(to), 'lladdr', NOBODY, 'dev', 'cable', 'nud', 'permanent']
    ip('-n', this.#namespaceOf(from), 'neighbour', 'replace', ...neighbour)
  }

  /** Ends the loss of packets from a host. */
  deliverPackets(from: number): void {
    ip('-n', this.#namespaceOf(from), 'neighbour', 'flush', 'dev', 'cable', 'nud', 'permanent')
  }

  [Symbol.dispose](): void {
    for (let host = 0; host < this.#count; host++) ip('netns', 'delete', this.#namespaceOf(host))
    ip('netns', 'delete', this.#switch)
  }
}

/** The address of a host. Each test run has its own network. */
export function addressOf(host: number): string {
  return `10.9.0.${host + 1}`
}

function ip(...args: string[]): string {
  return execFileSync('ip', args, { encoding: 'utf8' })
}
