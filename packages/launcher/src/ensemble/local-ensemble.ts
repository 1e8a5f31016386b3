import { statSync } from 'node:fs'
import { ConclaveError, formatEndpoint, nodeClock, sleep, UsageError } from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { askServer } from '../embedded/ask.ts'
import { serverFile } from '../embedded/folder.ts'
import { folderOfServer, readServers, whileClaimed, writeServers } from './folder.ts'
import { freePorts } from './free-ports.ts'
import {
  hasLeader,
  isLocal,
  isSettled,
  localServers,
  majorityOf,
  PORTS_PER_SERVER,
  roleIn,
  type ServerState,
} from './local-servers.ts'
import { checkNotRemote, findProcess, killProcess, startProcess } from './server-process.ts'
import { prepareVoters } from './voters.ts'
import { connectStringOf, type EnsembleServer } from './zoo-cfg.ts'

/** Java is slow on a busy machine. */
const START_TIMEOUT_MS = 60_000

/** How often to ask servers that are starting, in milliseconds. */
const POLL_MS = 50

/** A server that does not answer within this time does not serve. */
const ANSWER_TIMEOUT_MS = 2_000

/** Three servers tolerate the loss of one. @internal */
export const DEFAULT_SIZE = 3

/** An ensemble of Apache ZooKeeper on this machine. Its servers outlive this process. @internal */
export class LocalEnsemble {
  /** All servers, including stopped servers. */
  readonly servers: readonly EnsembleServer[]
  readonly #folder: string

  private constructor(folder: string, servers: readonly EnsembleServer[]) {
    this.#folder = folder
    this.servers = servers
  }

  /** Throws unless the folder has an ensemble on this machine. */
  static open(folder: string): LocalEnsemble {
    const servers = readServers(folder)
    if (servers !== undefined) {
      if (isLocal(servers)) return new LocalEnsemble(folder, servers)
      throw new UsageError(
        `the servers of ${folder} are on other machines: 'conclave doctor --connect ${connectStringOf(servers)}' examines them`,
      )
    }
    if (statSync(folder, { throwIfNoEntry: false })?.isFile() === true) {
      throw new UsageError(`${folder} is not a folder: name another one with --data`)
    }
    throw new ConclaveError(`${folder} has no ensemble: 'conclave ensemble up' creates one`, {
      code: 'NO_ENSEMBLE',
    })
  }

  /** Chooses free ports from `port` on. The folder does not name this ensemble until `writeServers`. */
  static async design(folder: string, size: number, port: number): Promise<LocalEnsemble> {
    return new LocalEnsemble(folder, localServers(await freePorts(size * PORTS_PER_SERVER, port)))
  }

  /**
   * Opens the folder's ensemble, or creates one that uses free ports from `port` on. Throws `UsageError` if the folder has an
   * ensemble of another size.
   */
  static async openOrCreate(folder: string, size: number | undefined, port: number): Promise<LocalEnsemble> {
    const existing = readServers(folder)
    if (existing === undefined) {
      const ensemble = await LocalEnsemble.design(folder, size ?? DEFAULT_SIZE, port)
      writeServers(folder, ensemble.servers)
      return ensemble
    }
    if (size === undefined || size === existing.length) return new LocalEnsemble(folder, existing)
    throw new UsageError(
      `the ensemble in ${folder} has ${existing.length} servers: name another folder with --data`,
    )
  }

  /** Names all servers. */
  get connectString(): string {
    return connectStringOf(this.servers)
  }

  /** Finds a server by the id in its `myid`. */
  server(id: number): EnsembleServer {
    const found = this.servers.find(server => server.id === id)
    if (found !== undefined) return found
    throw new UsageError(`there is no server ${id}: the ensemble has the servers 1 to ${this.servers.length}`)
  }

  /** Throws `UsageError` if the server runs in another container. */
  async #find(id: number): Promise<ServerAddress | undefined> {
    const folder = folderOfServer(this.#folder, id)
    const found = findProcess(folder)
    if (found === undefined) await checkNotRemote(folder)
    return found
  }

  /** Asks all servers for their state. */
  states(): Promise<readonly ServerState[]> {
    return Promise.all(
      this.servers.map(async ({ id, host, clientPort: port }) => {
        const address = formatEndpoint({ host, port })
        const found = await this.#find(id)
        if (found === undefined) return { id, address, role: 'stopped' }
        const answer = await askServer({ host, port }, 'srvr', ANSWER_TIMEOUT_MS).catch(() => '')
        return { id, address, role: roleIn(answer), pid: found.pid }
      }),
    )
  }

  /**
   * Starts the given servers that are not running. Resolves when `isReady`: by default, when all running servers serve,
   * or when too few run to serve. If a server ends early or the start is aborted, kills the started servers again.
   */
  async start(
    servers: readonly EnsembleServer[],
    signal: AbortSignal,
    isReady: (states: readonly ServerState[]) => boolean = isSettled,
  ): Promise<readonly ServerState[]> {
    // This module loads the server's package, which would slow the start of every command.
    const { installedZooKeeper } = await import('./installed-zookeeper.ts')
    const installation = installedZooKeeper()
    const stopped = servers.filter(({ id }) => findProcess(folderOfServer(this.#folder, id)) === undefined)
    for (const { id } of this.servers) await this.#find(id)
    for (const server of stopped) await checkPortIsFree(server)
    prepareVoters(this.#folder, this.servers, stopped)
    try {
      for (const server of stopped) {
        const folder = folderOfServer(this.#folder, server.id)
        await startProcess(folder, server, { ensemble: this.servers, installation })
      }
      return await this.#ready(stopped, signal, isReady)
    } catch (error) {
      await Promise.all(stopped.map(server => this.kill(server)))
      throw error
    }
  }

  async #ready(
    started: readonly EnsembleServer[],
    signal: AbortSignal,
    isReady: (states: readonly ServerState[]) => boolean,
  ): Promise<readonly ServerState[]> {
    const deadlineMs = nodeClock.nowMs() + START_TIMEOUT_MS
    for (;;) {
      const states = await this.states()
      const dead = started.find(({ id }) => states[id - 1]!.role === 'stopped')
      if (dead !== undefined) throw this.#notStarted(`server ${dead.id} has ended`, dead.id)
      if (isReady(states)) return states
      if (nodeClock.nowMs() > deadlineMs) {
        const waiting = states.find(({ role }) => role === 'notServing')?.id ?? 1
        throw this.#notStarted(
          `server ${waiting} does not serve after ${START_TIMEOUT_MS / 1_000} s`,
          waiting,
        )
      }
      await sleep(nodeClock, POLL_MS, signal)
    }
  }

  #notStarted(what: string, id: number): ConclaveError {
    const log = serverFile(folderOfServer(this.#folder, id), 'log')
    return new ConclaveError(`the ensemble cannot start: ${what}, and ${log} says why`, {
      code: 'ENSEMBLE_START',
    })
  }

  /** Kills a server. Returns `false` if it did not run. */
  async kill({ id }: EnsembleServer): Promise<boolean> {
    const found = await this.#find(id)
    await killProcess(folderOfServer(this.#folder, id), found)
    return found !== undefined
  }
}

/** A copy of an ensemble's folder has the ports of the original, whose answers would pass for those of the copy. */
async function checkPortIsFree({ id, host, clientPort: port }: EnsembleServer): Promise<void> {
  if ((await askServer({ host, port }, 'srvr', ANSWER_TIMEOUT_MS).catch(() => '')) === '') return
  throw new ConclaveError(`the ensemble cannot start: another program has the port ${port} of server ${id}`, {
    code: 'ENSEMBLE_START',
  })
}

/** Starts the servers of a folder, unless a quorum is already running. */
export async function serveEnsemble(folder: string): Promise<void> {
  const ensemble = LocalEnsemble.open(folder)
  const running = ensemble.servers.filter(({ id }) => findProcess(folderOfServer(folder, id)) !== undefined)
  if (running.length >= majorityOf(ensemble.servers.length)) return
  // Java is slow, so a caller that gives up must not end the start.
  const { signal } = new AbortController()
  await whileClaimed(folder, signal, () => ensemble.start(ensemble.servers, signal, hasLeader))
}
