import { spawn, type ChildProcess } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { ConclaveError } from '@conclave/core'
import {
  DEFAULT_SIZE,
  findProcess,
  folderOfServer,
  LocalEnsemble,
  prepareVoters,
  startProcess,
  type EnsembleServer,
  type ServerState,
} from '@conclave/launcher'
import type { ZooKeeperInstallation } from '@conclave/server'
import { QuorumTap, type PacketListener } from './quorum-tap.ts'

/** Below the ports that systems give to outgoing connections, so that a killed server finds its ports free again. */
const FIRST_PORTS = { min: 20_000, max: 30_000 }

/** Three servers of Apache ZooKeeper whose messages pass through this process. They end with it. */
export class TappedEnsemble {
  readonly #folder: string
  readonly #installation: ZooKeeperInstallation
  readonly #ensemble: LocalEnsemble
  readonly #taps: QuorumTap[] = []
  /** The ensemble as each server's configuration names it, by the server's id. */
  readonly #configurations = new Map<number, readonly EnsembleServer[]>()
  /** One for each server that should run, by its id. */
  readonly #guards = new Map<number, ChildProcess>()
  /** Starts, kills and questions take turns. */
  #last: Promise<unknown> = Promise.resolve()

  private constructor(folder: string, installation: ZooKeeperInstallation, ensemble: LocalEnsemble) {
    this.#folder = folder
    this.#installation = installation
    this.#ensemble = ensemble
  }

  /** Chooses the ports, and starts nothing. */
  static async design(folder: string, installation: ZooKeeperInstallation): Promise<TappedEnsemble> {
    const port = randomInt(FIRST_PORTS.min, FIRST_PORTS.max)
    return new TappedEnsemble(folder, installation, await LocalEnsemble.design(folder, DEFAULT_SIZE, port))
  }

  get servers(): readonly EnsembleServer[] {
    return this.#ensemble.servers
  }

  /** Puts a tap between each pair of servers. Call it before `start`. */
  async tap(onPacket: PacketListener): Promise<void> {
    for (const { id } of this.servers) {
      const named = this.servers.map(async other => {
        if (other.id === id) return other
        const tap = new QuorumTap(id, other, onPacket)
        this.#taps.push(tap)
        return tap.listen()
      })
      this.#configurations.set(id, await Promise.all(named))
    }
  }

  /** Starts the servers that do not run. Resolves before they serve. */
  start(): Promise<void> {
    return this.#inTurn(async () => {
      prepareVoters(this.#folder, this.servers, this.servers)
      for (const server of this.servers) {
        if (this.#guards.has(server.id)) continue
        const folder = folderOfServer(this.#folder, server.id)
        const ensemble = this.#configurations.get(server.id)!
        await startProcess(folder, server, { ensemble, installation: this.#installation })
        const found = findProcess(folder)
        if (found === undefined) throw died(server.id)
        this.#guards.set(server.id, guard(found.pid))
      }
    })
  }

  kill(id: number): Promise<void> {
    return this.#inTurn(async () => {
      this.#guards.get(id)?.kill('SIGKILL')
      this.#guards.delete(id)
      await this.#ensemble.kill(this.#ensemble.server(id))
    })
  }

  /** Throws `ConclaveError` if a server has ended by itself. */
  states(): Promise<readonly ServerState[]> {
    return this.#inTurn(async () => {
      const states = await this.#ensemble.states()
      const dead = states.find(({ id, role }) => role === 'stopped' && this.#guards.has(id))
      if (dead !== undefined) throw died(dead.id)
      return states
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.servers.map(({ id }) => this.kill(id)))
    for (const tap of this.#taps) tap.close()
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work)
    this.#last = result.catch(() => {})
    return result
  }
}

function died(id: number): ConclaveError {
  const message = `server ${id} has ended by itself: start the lesson again, or let 'conclave ensemble up' find the cause`
  return new ConclaveError(message, { code: 'LESSON_DIED' })
}

/** A server would outlive a killed dashboard. This shell kills it when the pipe from this process closes. */
function guard(pid: number): ChildProcess {
  const shell = spawn('sh', ['-c', 'read _; kill -9 "$0"', String(pid)], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  // Without a shell, as on Windows, only the end of the lesson stops the server.
  return shell.on('error', () => {})
}
