import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { EmbeddedServerProcess } from '@conclave/testing'
import type { CallTurn, Load } from './caller.ts'
import type { ProtocolName } from './protocol.ts'

/** The clients with the prefix `builtin-` use `transport: 'fetch'`. */
export const CLIENTS = {
  fetch: 'http',
  fetchLeader: 'http',
  fetchOwner: 'http',
  'builtin-fetch': 'http',
  'builtin-fetchLeader': 'http',
  'builtin-fetchOwner': 'http',
  'global-fetch': 'http',
  undici: 'http',
  grpc: 'grpc',
  moleculer: 'moleculer',
} as const

export type Client = keyof typeof CLIENTS

/** A process for each client, so that none pays for another's garbage, and a callee for each protocol. */
export class Callers {
  readonly #server: EmbeddedServerProcess
  readonly #node: string
  readonly #children: ChildProcess[] = []
  readonly #addresses = new Map<ProtocolName, string>()
  readonly #callers = new Map<Client, ChildProcess>()

  private constructor(server: EmbeddedServerProcess, node: string) {
    this.#server = server
    this.#node = node
  }

  /** With `profile`, each caller writes its CPU profile into that folder. */
  static async start(node: string, clients: readonly Client[], profile: string): Promise<Callers> {
    const callers = new Callers(await EmbeddedServerProcess.start(), node)
    for (const client of clients) await callers.#add(client, profile)
    return callers
  }

  run(client: Client, load: Load): Promise<CallTurn> {
    const caller = this.#callers.get(client)!
    caller.send(load)
    return replyOf(caller)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children.filter(({ connected }) => connected).toReversed()) {
      child.disconnect()
      await once(child, 'exit')
    }
    await this.#server[Symbol.asyncDispose]()
  }

  async #add(client: Client, profile: string): Promise<void> {
    const protocol = CLIENTS[client]
    if (!this.#addresses.has(protocol))
      this.#addresses.set(protocol, await replyOf(this.#fork('callee', [protocol], [])))
    const flags =
      profile === ''
        ? []
        : ['--cpu-prof', `--cpu-prof-dir=${profile}`, `--cpu-prof-name=${client}.cpuprofile`]
    const caller = this.#fork('caller', [protocol, this.#addresses.get(protocol)!, client], flags)
    this.#callers.set(client, caller)
    await replyOf(caller)
  }

  #fork(program: string, args: readonly string[], execArgv: string[]): ChildProcess {
    const env = { ...process.env, CONCLAVE_CONNECT: this.#server.connectString }
    const child = fork(join(import.meta.dirname, `${program}.js`), args, {
      execPath: this.#node,
      execArgv,
      env,
    })
    this.#children.push(child)
    return child
  }
}

function replyOf<Reply>(child: ChildProcess): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error(`${child.spawnargs.join(' ')} has exited`))
    child.once('exit', onExit).once('message', reply => {
      child.off('exit', onExit)
      resolve(reply as Reply)
    })
  })
}
