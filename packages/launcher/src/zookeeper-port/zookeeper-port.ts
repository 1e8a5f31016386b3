// ZooKeeper's port for the clients that cannot open a tunnel. Each connection becomes one stream of this process's tunnel, so the hub
// applies the rights of the URL's secret. The port keeps no state of sessions and sends no pings: clients resume their sessions
// after a broken tunnel, and the hub expires the sessions of dead clients.

import { createServer, type Socket } from 'node:net'
import { askServer, hubOf, type ZooKeeper } from '@conclave/client'
import {
  limitLogger,
  listenWith,
  nodeClock,
  OwnerCheck,
  socketTableOf,
  UsageError,
  type Endpoint,
  type Listener,
  type Logger,
  type Timer,
} from '@conclave/core'
import { CarriedConnection } from './carried-connection.ts'

/** Bounds the memory, because each connection can hold a request of 1 MiB, and one reply. */
const MAX_CONNECTIONS = 1_000
/** How long a connection waits for the hub. Most clients give up sooner, and connect again. */
const MAX_WAIT_MS = 30_000
/** A refused client waits this long for the reason. */
const MAX_SYNC_MS = 2_000

/** `owner` is the user of this process, and root. @internal */
export type PortTrust = 'owner' | 'everybody'

export interface ZooKeeperPortOptions {
  /** A loopback address. */
  readonly endpoint: Endpoint
  readonly trust: PortTrust
  readonly logger: Logger
}

/** `zk` must be a client of a hub. Rejects with `ListenError`, or with `UsageError` if the system does not tell who connects. @internal */
export async function openZooKeeperPort(
  zk: ZooKeeper,
  options: ZooKeeperPortOptions,
): Promise<ZooKeeperPort> {
  const port = new ZooKeeperPort(zk, options)
  try {
    await port.start()
  } catch (error) {
    await port.close()
    throw error
  }
  return port
}

/** @internal */
export class ZooKeeperPort implements AsyncDisposable {
  readonly #zk: ZooKeeper
  readonly #options: ZooKeeperPortOptions
  readonly #logger: Logger
  readonly #sockets = new Set<Socket>()
  /** The admitted connections that wait for the hub. A refusal would only raise the backoff of their clients. */
  readonly #waiting = new Map<CarriedConnection, Timer>()
  #listener: Listener | undefined
  #ownerCheck: Promise<OwnerCheck | undefined> | undefined
  #stopFollowing: (() => void) | undefined

  constructor(zk: ZooKeeper, options: ZooKeeperPortOptions) {
    this.#zk = zk
    this.#options = options
    this.#logger = limitLogger(options.logger, nodeClock)
  }

  /** Where the port listens. */
  get endpoint(): Endpoint {
    return this.#listener!.endpoint
  }

  /** Use `openZooKeeperPort`. */
  async start(): Promise<void> {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, socket => void this.#accept(socket))
    server.maxConnections = MAX_CONNECTIONS
    server.on('drop', () =>
      this.#logger.log('warn', `a ZooKeeper client is refused: the port has ${MAX_CONNECTIONS} connections`),
    )
    this.#stopFollowing = this.#zk.on('state', () => this.#joinWaiting())
    this.#listener = await listenWith(server, this.#options.endpoint)
    if (this.#options.trust === 'everybody') return
    const table = socketTableOf(process.platform)
    this.#ownerCheck = table && OwnerCheck.open(table, this.endpoint.port, this.#logger)
    if ((await this.#ownerCheck) === undefined)
      throw new UsageError(
        "this system does not tell which user connects, so ZooKeeper's port needs --zookeeper-trust everybody",
      )
  }

  /** The clients keep their sessions until their timeouts. */
  async close(): Promise<void> {
    this.#stopFollowing?.()
    for (const socket of this.#sockets) socket.destroy()
    await this.#listener?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #accept(socket: Socket): Promise<void> {
    const connection = new CarriedConnection(socket, this.#logger)
    this.#sockets.add(socket)
    socket.once('close', () => {
      this.#sockets.delete(socket)
      this.#waiting.get(connection)?.cancel()
      this.#waiting.delete(connection)
    })
    const isTrusted = this.#options.trust === 'everybody' || (await (await this.#ownerCheck)?.isOwner(socket))
    if (socket.destroyed) return
    if (isTrusted !== true) {
      this.#logger.log(
        'warn',
        'a ZooKeeper client is refused, because it runs as another user; --zookeeper-trust everybody admits it',
      )
      return void socket.destroy()
    }
    this.#waiting.set(
      connection,
      nodeClock.setTimer(MAX_WAIT_MS, () => socket.destroy()),
    )
    this.#joinWaiting()
  }

  /** The process's own session finds the hub again after an outage, for all clients together. */
  #joinWaiting(): void {
    if (this.#zk.state !== 'connected') return
    for (const [connection, timer] of this.#waiting) {
      timer.cancel()
      connection.join(hubOf(this.#zk)!.open('zookeeper'), () => this.#latestZxid())
    }
    this.#waiting.clear()
  }

  async #latestZxid(): Promise<bigint> {
    await this.#zk.sync('/', { signal: AbortSignal.timeout(MAX_SYNC_MS) })
    const figures = await askServer(this.#zk.platform, this.#zk.endpoint!, 'srvr')
    const [, zxid] = /^Zxid: (0x[\da-f]+)$/m.exec(figures) ?? []
    if (zxid === undefined) throw new Error('the server names no zxid')
    return BigInt(zxid)
  }
}
