import { resolve } from 'node:path'
import type { HostProvider } from '@conclave/client'
import {
  Backoff,
  expandHome,
  isUnixSocket,
  nodeClock,
  nodePlatform,
  orAborted,
  sleep,
  type Endpoint,
} from '@conclave/core'
import { EmbeddedServerError } from './embedded-server-error.ts'
import { readServers } from './ensemble/folder.ts'
import { isLocal } from './ensemble/local-servers.ts'
import type { EnsembleServer } from './ensemble/zoo-cfg.ts'
import { readServerAddress } from './embedded/address.ts'
import { askServer } from './embedded/ask.ts'
import { claimStart, isStarting } from './embedded/claim.ts'
import { checkReachable, findOwnServer, findServer, type FoundServer } from './embedded/find.ts'
import { checkOwnServerFolder, closeServerFolder } from './embedded/folder.ts'
import { launchServer, LOCKED_EXIT_CODE } from './embedded/launch.ts'
import { argumentsOf, savedSettings, saveSettings, type StartSettings } from './embedded/settings.ts'
import { stopServer } from './embedded/stop.ts'

/** How long the server stays up after the last session has gone, in milliseconds. */
const IDLE_EXIT_MS = 30_000

/**
 * File permissions do not protect sockets on Windows, so the server listens on a port there, like `conclave server`.
 */
const LISTEN_ARGUMENTS = process.platform === 'win32' ? ['--port', '0'] : ['--socket']

const LOCKED_PAUSE_MS = 100

/** How often to check whether another process has started the server, in milliseconds. */
const POLL_MS = 10

/** After this uptime, a server counts as stable, and the restart backoff is reset. */
const STABLE_MS = 10_000

/** A server that does not answer within this time counts as dead or stuck. */
const ANSWER_TIMEOUT_MS = 1_000

/**
 * The embedded server on a folder, shared by all processes of this user that name the folder. A process that needs the
 * server and does not find it starts it as a separate process. If several processes do so at once, one server starts
 * and all of them find it. It listens on a socket in the folder, so that other users cannot connect. It ends 30 s after
 * the last session.
 *
 * If `conclave ensemble adopt` has moved the data of the folder into an ensemble, this is the ensemble.
 */
export class EmbeddedEngine implements HostProvider {
  /** The absolute path of the folder. */
  readonly folder: string

  /** Delays the next start if the last server exited early. */
  readonly #backoff = new Backoff(nodePlatform.random)
  #startedMs = -Infinity

  /** `folder` is created when the server is first needed. */
  constructor(folder: string) {
    this.folder = resolve(expandHome(folder))
  }

  /**
   * Returns where the server listens. Starts the server if necessary. Rejects with `EmbeddedServerError` if it cannot
   * start, and with `UsageError` if no server can ever run on this folder.
   */
  async resolve(signal: AbortSignal): Promise<readonly Endpoint[]> {
    for (;;) {
      signal.throwIfAborted()
      const ensemble = readServers(this.folder)
      if (ensemble !== undefined) return orAborted(this.#resolveEnsemble(ensemble), signal)
      const endpoint = await this.find()
      if (endpoint !== undefined) return [endpoint]
      await this.#pause(signal)
      if (!(await this.#startIfFree(signal))) await sleep(nodeClock, POLL_MS, signal)
    }
  }

  /** Returns `false` if another process has the folder, or is starting its server. */
  async #startIfFree(signal: AbortSignal): Promise<boolean> {
    if (isStarting(this.folder) || (await this.#isOwned())) return false
    using claim = await claimStart(this.folder)
    // The previous owner of the claim may just have started the server, or moved the data into an ensemble.
    if (claim === undefined || (await this.#isOwned())) return false
    signal.throwIfAborted()
    this.#startedMs = nodeClock.nowMs()
    await this.#start(this.#settingsOfDeadServer())
    return true
  }

  /** Returns where the servers of the adopted folder listen. Starts them if they are on this machine and do not run. */
  async #resolveEnsemble(servers: readonly EnsembleServer[]): Promise<readonly Endpoint[]> {
    if (isLocal(servers)) {
      const { serveEnsemble } = await import('./ensemble/local-ensemble.ts')
      await serveEnsemble(this.folder)
    }
    return endpointsOf(servers)
  }

  /** Backs off before the next start: a server that exited early would probably do so again. */
  async #pause(signal: AbortSignal): Promise<void> {
    if (nodeClock.nowMs() - this.#startedMs > STABLE_MS) this.#backoff.reset()
    else await sleep(nodeClock, this.#backoff.nextDelayMs(), signal)
  }

  /** Returns where the server listens, or listened before it crashed. Never starts it. */
  list(): Promise<readonly Endpoint[]> {
    const ensemble = readServers(this.folder)
    if (ensemble !== undefined) return Promise.resolve(endpointsOf(ensemble))
    const address = readServerAddress(this.folder)
    return Promise.resolve(address === undefined ? [] : [{ host: address.host, port: address.port }])
  }

  /** Returns where the server listens, if it runs. Throws `UsageError` if no server can ever run on this folder. */
  async find(): Promise<Endpoint | undefined> {
    const ensemble = readServers(this.folder)
    if (ensemble !== undefined) return endpointsOf(ensemble)[0]
    await checkOwnServerFolder(this.folder)
    let address = readServerAddress(this.folder)
    // Only the folder's own server can answer on the socket in the folder. Any server may have got the port.
    if (address !== undefined && !isUnixSocket(address)) address = (await this.#findReachable())?.address
    if (address === undefined || !(await answers(address))) return undefined
    return { host: address.host, port: address.port }
  }

  /** Whether the folder certainly has a server. It may be too busy to answer, and a second server would only add load. */
  async #isOwned(): Promise<boolean> {
    if (readServers(this.folder) !== undefined) return true
    const found = await this.#findReachable()
    return found?.folder !== undefined || found?.identity.incarnation !== undefined
  }

  async #findReachable(): Promise<FoundServer | undefined> {
    const found = await findServer(this.folder)
    if (found !== undefined) checkReachable(this.folder, found)
    return found
  }

  /**
   * Ends the server, if it runs, without waiting for it to be idle. Resolves when the process has ended. Waits for a server that
   * is starting. A busy server need not answer first. Rejects with `SERVER_NOT_STOPPED` if it runs in another container.
   */
  async stop(): Promise<void> {
    while (isStarting(this.folder)) await sleep(nodeClock, POLL_MS)
    const running = await findOwnServer(this.folder)
    if (running?.address === undefined) return
    // Some systems cannot show whether a pid was reused. There, only an answer proves that the process is the server.
    if (running.identity.incarnation === undefined && !(await answers(running.address))) return
    await stopServer(running)
  }

  /**
   * Returns the settings of a server that crashed. A server that shut down has removed its address, and no client waits
   * for it.
   */
  #settingsOfDeadServer(): StartSettings | undefined {
    const dead = readServerAddress(this.folder)
    return dead === undefined ? undefined : savedSettings(this.folder, dead)
  }

  /**
   * Starts the server and waits until it listens. Also returns if another server has locked the folder. With
   * `settings`, the server starts as `conclave server` started it before, because its clients know its port.
   */
  async #start(settings: StartSettings | undefined): Promise<void> {
    if (settings === undefined) closeServerFolder(this.folder)
    const args = settings === undefined ? LISTEN_ARGUMENTS : argumentsOf(settings)
    const launched = await launchServer(this.folder, {
      args: [...args, '--idle-exit-ms', String(IDLE_EXIT_MS)],
      cwd: settings?.cwd ?? this.folder,
    })
    if (launched.address !== undefined) {
      if (settings !== undefined) saveSettings(this.folder, settings, launched.address)
      return
    }
    if (launched.exitCode === LOCKED_EXIT_CODE) {
      // Another server has just started or is just ending, so look again soon.
      // But a configuration can also name the logs of another server.
      if (settings?.config === undefined || (await this.#isOwned())) return sleep(nodeClock, LOCKED_PAUSE_MS)
    } else if (settings !== undefined) {
      // Another program may have taken the port while the server was down.
      return this.#start(undefined)
    }
    throw new EmbeddedServerError(`the embedded server cannot start: ${launched.sentence}`)
  }
}

/** Whether a ZooKeeper server answers there. Another process may have the pid or the port of a dead server. */
async function answers(endpoint: Endpoint): Promise<boolean> {
  const answer = await askServer(endpoint, 'ruok', ANSWER_TIMEOUT_MS).catch(() => '')
  // A server whose configuration forbids this word answers, too.
  return answer === 'imok' || answer.startsWith('ruok is not executed')
}

function endpointsOf(servers: readonly EnsembleServer[]): readonly Endpoint[] {
  return servers.map(({ host, clientPort: port }) => ({ host, port }))
}
