import {
  checkOptions,
  MAX_TIMER_MS,
  UsageError,
  type Endpoint,
  type Logger,
  type OptionNames,
} from '@conclave/core'
import type { PortCounts, WaitLimits } from '../machines/outcomes.ts'
import type { Restriction } from '../machines/restriction.ts'

/** One HTTP port in front of the healthy replicas of an agent. */
export interface StablePortOptions {
  /** Default `127.0.0.1`. */
  readonly host?: string | undefined
  /** From 1 to 65535. */
  readonly port: number
  /** Whether to keep the `X-Forwarded-*` headers of clients. Set it only if your own proxy is the only client. Default `false`. */
  readonly trustProxy?: boolean | undefined
  /** How many requests may wait for the response of one replica. Further requests get the status 503. Default 256. */
  readonly maxPendingRequests?: number | undefined
  /** The port closes further connections at once. Default 10,000. */
  readonly maxConnections?: number | undefined
  /** A connection without traffic closes after this time, and its waiting request gets the status 504. Default 75,000 ms. */
  readonly idleTimeoutMs?: number | undefined
  /**
   * A path for a load balancer's check, such as `/connected`. The port answers it with 200 while the agent reaches its servers
   * and has a healthy replica, and otherwise with 503. It also answers 503 while this host cannot reach the leader of its
   * service, although another host can. The port then also refuses connections until the first replica is ready,
   * so that the balancer tries another host. With `false`, every path goes to the replicas. Default `/.conclave/connected`.
   */
  readonly connectedPath?: string | false | undefined
  /** The paths of health checks, which a load balancer may call too. They are no traffic. @internal */
  readonly uncountedPaths?: readonly string[] | undefined
}

/** What the port counts. @internal */
export interface CountingRules {
  /** See `StablePortOptions.uncountedPaths`. */
  readonly uncountedPaths: readonly string[]
  readonly waitLimits: WaitLimits
}

/** The agent's view of its proxy. @internal */
export interface StablePort {
  /** Sends new requests only to these replicas. `standby` gets a retry that none of them can take. */
  route(replicas: readonly Endpoint[], standby?: Endpoint, restriction?: Restriction): void
  /** Changes these rules, and keeps the others. */
  count?(rules: Partial<CountingRules>): void
  /** Says whether the agent and its ready replicas reach the servers, and whether this host is cut off from their leader. See `connectedPath`. */
  setConnected?(isConnected: boolean, isCutOff?: boolean): void
  /** Resolves when the replica on this port has no open request, or only streams with `keepsStreams`. Take the replica out of the routes first. */
  drain(port: number, keepsStreams?: boolean): Promise<void>
  /**
   * Refuses new connections and ends keep-alive. Resolves within 2 s, once no connection can bring another request, or at
   * `resumeListening`. Keep the replicas routed until then. Open requests continue.
   */
  stopListening(): Promise<void> | void
  /** Accepts connections again. If the bind fails, the port logs that and keeps trying. */
  resumeListening?(): void
  close(): Promise<void>
}

/** What the proxy has seen, mostly of the replica on `port`. @internal */
export type StablePortEvent =
  /** The replica has refused a connection. The proxy reports this at most once a second for each replica. */
  | { readonly type: 'refused'; readonly port: number }
  /** The port cannot listen, and keeps trying. Without a `problem`, it listens again. */
  | { readonly type: 'bound'; readonly problem: string | undefined }
  /** A routed replica is crowded from more than half of `maxPendingRequests` until it is back at 40 %. */
  | { readonly type: 'crowded'; readonly port: number; readonly isCrowded: boolean }
  | ({ readonly type: 'answered'; readonly port: number } & PortCounts)

/** Rejects with `ListenError`. @internal */
export type OpenStablePort = (
  options: StablePortOptions,
  logger: Logger,
  onEvent: (event: StablePortEvent) => void,
) => Promise<StablePort>

const OPTIONS: OptionNames<StablePortOptions> = {
  host: true,
  port: true,
  trustProxy: true,
  maxPendingRequests: true,
  maxConnections: true,
  idleTimeoutMs: true,
  connectedPath: true,
  uncountedPaths: true,
}

/** Throws `UsageError`. @internal */
export function checkStablePort(options: StablePortOptions): void {
  checkOptions('listen', options, OPTIONS)
  const { connectedPath = '/' } = options
  if (connectedPath !== false && (typeof connectedPath !== 'string' || !/^\/[\w.~/-]*$/.test(connectedPath)))
    throw new UsageError(
      `listen.connectedPath is '${connectedPath}'; it must be a plain path, such as /connected`,
    )
  const { port, maxPendingRequests = 1, maxConnections = 1, idleTimeoutMs = 1 } = options
  for (const [name, value] of Object.entries({ port, maxPendingRequests, maxConnections, idleTimeoutMs })) {
    const max = name === 'port' ? 65_535 : MAX_TIMER_MS
    if (!Number.isInteger(value) || value < 1 || value > max)
      throw new UsageError(`listen.${name} is ${value}; it must be a whole number from 1 to ${max}`)
  }
}
