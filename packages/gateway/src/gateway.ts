import { readFileSync } from 'node:fs'
import type { AddressInfo, Socket } from 'node:net'
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { getRequestListener } from '@hono/node-server'
import type { Cluster } from '@conclave/cluster'
import {
  AccessControl,
  adaptLogger,
  answerProbe,
  checkOptions,
  formatEndpoint,
  isLoopback,
  Lifecycle,
  ListenError,
  nodePlatform,
  OwnerCheck,
  shippedFile,
  socketTableOf,
  UsageError,
  type Clock,
  type Endpoint,
  type Logger,
  type OptionNames,
  type Timer,
  type TlsFiles,
} from '@conclave/core'
import { ClusterEvents } from './cluster-events.ts'
import { ClusterMonitor } from './cluster-monitor.ts'
import { policyOf, type Tokens } from './http/access.ts'
import { createApp } from './http/app.ts'
import { PING_MS } from './http/event-stream.ts'
import { describeApi } from './http/openapi.ts'
import { route, type Route } from './http/route.ts'
import { TrendRecorder } from './queues/trend-recorder.ts'
import { accessRoutes } from './routes/access.ts'
import { callRoutes } from './routes/calls.ts'
import { clusterRoutes } from './routes/cluster.ts'
import { configRoutes } from './routes/config.ts'
import { electionRoutes } from './routes/elections.ts'
import { fleetRoutes } from './routes/fleet.ts'
import { healthRoutes } from './routes/health.ts'
import { jobRoutes } from './routes/jobs.ts'
import { lessonRoutes, type Lessons } from './routes/lessons.ts'
import { lockRoutes } from './routes/locks.ts'
import { nodeRoutes, type NodeControls } from './routes/nodes.ts'
import { queueFailureRoutes } from './routes/queue-failures.ts'
import { queuedTaskRoutes } from './routes/queued-tasks.ts'
import { queueTrendRoutes } from './routes/queue-trends.ts'
import { queueRoutes } from './routes/queues.ts'
import { taskControlRoutes } from './routes/task-control.ts'
import { taskSearchRoutes } from './routes/task-search.ts'
import { serverRoutes } from './routes/servers.ts'
import { partitionRoutes } from './routes/partitions.ts'
import { programRoutes } from './routes/programs.ts'
import { secretRoutes } from './routes/secret.ts'
import { scheduleRoutes } from './routes/schedules.ts'
import { serviceRoutes } from './routes/services.ts'
import { usableSlotRoutes } from './routes/usable-slots.ts'
import { znodeRoutes } from './routes/znodes.ts'
import { ServerMonitor } from './servers/server-monitor.ts'
import type { TreeHistory } from './znodes/tree-history.ts'

export interface GatewayOptions {
  /** The address to listen on. Default `127.0.0.1`. Any address that others can reach needs a token. */
  readonly host?: string | undefined
  /** Default 0: any free port. */
  readonly port?: number | undefined
  /** The tokens that allow clients to read, or to read and write. Default: a random one, in `Gateway.token`. */
  readonly tokens?: Tokens | undefined
  /** The path of a file of tokens with names and scopes. Changes of the file apply within a second. Default none. */
  readonly tokensFile?: string | undefined
  /** Serves HTTPS instead of HTTP. Default none. */
  readonly tls?: TlsFiles | undefined
  /**
   * Certificates whose expiry the metrics report besides that of `tls`, by name. Each is the path of a PEM file, or a
   * function that returns PEM. Default none.
   */
  readonly certificates?: Readonly<Record<string, string | (() => string)>> | undefined
  /**
   * Whether the user of this process and root need no token on the loopback address. Windows cannot tell who connects, so
   * everybody needs a token there. Default: true without `tokens` and `tokensFile`, and else false, because a proxy may run
   * as this user.
   */
  readonly admitOwner?: boolean | undefined
  /** The tree history of an embedded server on this machine. Default: clients see only the present tree. */
  readonly history?: TreeHistory | undefined
  /** Refuses everything that changes something. Default: false. */
  readonly readOnly?: boolean | undefined
  /** Gets an audit line for each request that changes something. Default: silent. */
  readonly logger?: Logger | undefined
  /** Allows clients to kill, freeze, isolate, restart and add nodes of this machine. */
  readonly controls?: NodeControls | undefined
  /** Allows clients to run lessons, which start processes on this machine. */
  readonly lessons?: Lessons | undefined
}

/**
 * Serves the HTTP API of a cluster. Any process that is connected to the cluster can do it. Resolves when the gateway
 * listens. Throws `UsageError` and `ListenError`.
 */
export async function startGateway(cluster: Cluster, options: GatewayOptions = {}): Promise<Gateway> {
  const gateway = new Gateway(cluster, options)
  try {
    await gateway.start()
  } catch (error) {
    await gateway.close()
    throw error
  }
  return gateway
}

const OPTIONS: OptionNames<GatewayOptions> = {
  host: true,
  port: true,
  tokens: true,
  tokensFile: true,
  tls: true,
  certificates: true,
  admitOwner: true,
  history: true,
  readOnly: true,
  logger: true,
  controls: true,
  lessons: true,
}

/** See `startGateway`. */
export class Gateway {
  readonly #options: GatewayOptions
  readonly #clock: Clock = nodePlatform.clock
  readonly #events = new ClusterEvents()
  readonly #monitor: ClusterMonitor
  readonly #trends: TrendRecorder
  readonly #server: Server
  readonly #lifecycle = new Lifecycle('the gateway')
  readonly #access: AccessControl
  /** A promise, because clients can connect while the check opens. */
  #ownerCheck: Promise<OwnerCheck | undefined> | undefined
  #admitsOwner = false
  #pinging: Timer | undefined

  constructor(cluster: Cluster, options: GatewayOptions) {
    checkOptions('startGateway', options, OPTIONS)
    const { host = '127.0.0.1', readOnly = false } = options
    const logger = adaptLogger(options.logger)
    const controls = readOnly ? undefined : options.controls
    const lessons = readOnly ? undefined : options.lessons
    const access = new AccessControl(options)
    if (!isLoopback(host) && !access.policy.hasGivenToken) {
      throw new UsageError(`others can reach ${host}, so the gateway needs a token there`)
    }
    this.#options = options
    this.#access = access
    const servers = new ServerMonitor(cluster.zk, this.#clock)
    this.#trends = new TrendRecorder(cluster.queues, this.#clock)
    this.#monitor = new ClusterMonitor({ cluster, servers, trends: this.#trends }, this.#clock, {
      hasControls: controls !== undefined,
      unavailableControls: controls?.unavailable?.slice(),
      hasLessons: lessons !== undefined,
      isWatched: () => this.#events.clients > 0,
      onView: view => this.#events.publish('view', view),
      onFigures: figures => this.#events.publish('figures', figures),
    })
    const certificates = { ...(options.tls && { gateway: options.tls.certFile }), ...options.certificates }
    const routes = withDocument([
      ...accessRoutes(),
      ...clusterRoutes(this.#monitor, this.#events),
      ...fleetRoutes(cluster),
      ...programRoutes(cluster, this.#monitor),
      ...jobRoutes(cluster, this.#monitor),
      ...taskSearchRoutes(cluster),
      ...queueRoutes(cluster, this.#clock),
      ...queuedTaskRoutes(cluster),
      ...taskControlRoutes(cluster),
      ...queueFailureRoutes(cluster, this.#clock),
      ...queueTrendRoutes(this.#trends),
      ...usableSlotRoutes(cluster, this.#monitor, this.#clock),
      ...callRoutes(cluster),
      ...partitionRoutes(cluster),
      ...secretRoutes(cluster),
      ...scheduleRoutes(cluster.schedules),
      ...znodeRoutes(cluster.zk, options.history),
      ...serviceRoutes(cluster.zk),
      ...lockRoutes(cluster.zk, this.#clock),
      ...electionRoutes(this.#monitor.elections),
      ...configRoutes(cluster.zk),
      ...serverRoutes(servers),
      ...healthRoutes(cluster, this.#monitor, { clock: this.#clock, certificates }),
      ...(controls === undefined ? [] : nodeRoutes(controls, this.#monitor)),
      ...(lessons === undefined ? [] : lessonRoutes(lessons)),
    ])
    const isOwner = async (socket: Socket): Promise<boolean> =>
      (await this.#ownerCheck)?.isOwner(socket) ?? false
    const app = createApp({ routes, policy: policyOf(access), isOwner, readOnly, clock: this.#clock, logger })
    const serve = getRequestListener(app.fetch)
    const probes = { isReady: () => cluster.zk.state === 'connected' }
    const listener: RequestListener = (request, response) => {
      if (!answerProbe(probes, request, response)) void serve(request, response)
    }
    this.#server =
      access.certificate?.secure(tls => createSecureServer(tls, listener)) ?? createServer(listener)
  }

  /** The address that the gateway listens on. */
  get endpoint(): Endpoint {
    const { address, port } = this.#server.address() as AddressInfo
    return { host: address, port }
  }

  /** The address of the dashboard, without a token. */
  get url(): string {
    return `${this.#access.certificate === undefined ? 'http' : 'https'}://${formatEndpoint(this.endpoint)}`
  }

  /** The token that allows the most: the write token, or else the read token. It is never a token of `tokensFile`. Keep it out of logs. */
  get token(): string {
    const { read, write } = this.#access.policy.tokens
    return (write ?? read)!
  }

  /** The address of the dashboard with `token`. It lets in everybody who knows it. */
  get urlWithToken(): string {
    return `${this.url}/?token=${encodeURIComponent(this.token)}`
  }

  /** Whether the user of this process and root need no token: `admitOwner` allows it, and the system tells who connects. */
  get admitsOwner(): boolean {
    return this.#admitsOwner
  }

  /** How many clients follow the events. */
  get eventClients(): number {
    return this.#events.clients
  }

  /** Resolves when the gateway listens. */
  async start(): Promise<void> {
    this.#lifecycle.start()
    await this.#monitor.start()
    const { host = '127.0.0.1', port = 0 } = this.#options
    const logger = adaptLogger(this.#options.logger)
    this.#access.start(logger)
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', error => reject(new ListenError({ host, port }, error)))
      this.#server.listen(port, host, resolve)
    })
    const table = this.#access.policy.admitsOwner ? socketTableOf(process.platform) : undefined
    this.#ownerCheck = table && OwnerCheck.open(table, this.endpoint.port, logger)
    this.#admitsOwner = (await this.#ownerCheck) !== undefined
    this.#trends.start()
    this.#ping()
  }

  /** Ends all connections. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#pinging?.cancel()
      this.#trends.close()
      this.#events.close()
      await this.#monitor.close()
      this.#access.close()
      this.#server.closeAllConnections()
      if (this.#server.listening) await new Promise(resolve => this.#server.close(resolve))
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #ping(): void {
    this.#pinging = this.#clock.setTimer(PING_MS, () => this.#ping(), { unref: true })
    this.#events.ping()
  }
}

/** Adds the route that describes all routes. */
function withDocument(routes: readonly Route[]): readonly Route[] {
  const manifest = shippedFile('the HTTP API', () => new URL('../package.json', import.meta.url))
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
  const document: Route = route({
    method: 'GET',
    path: '/openapi.json',
    summary: 'Read this description of the API',
    returns: 'application/json',
    handle: () => Response.json(describeApi([...routes, document], version)),
  })
  return [...routes, document]
}
