import { codeOf, ConclaveError, messageOf } from './errors.ts'

/**
 * A host name or address with a TCP port, or a Unix socket. For a socket, `host` is its absolute path, and
 * `port` is 0.
 */
export interface Endpoint {
  readonly host: string
  readonly port: number
  /**
   * The name that was resolved to the address in `host`. TLS checks the server's certificate for this name.
   */
  readonly name?: string
}

/** What a peer has proven by its certificate. */
export interface PeerIdentity {
  /** The subject of the certificate in the format of RFC 2253. */
  readonly distinguishedName: string
}

/** Whether an endpoint is a Unix socket. Host names and addresses never contain a slash. @internal */
export function isUnixSocket({ host }: Pick<Endpoint, 'host'>): boolean {
  return host.startsWith('/')
}

/**
 * Formats an endpoint as `host:port`, with brackets around an IPv6 address, or as the path of a Unix socket.
 */
export function formatEndpoint({ host, port }: Endpoint): string {
  if (isUnixSocket({ host })) return host
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * Whether only processes on this machine can reach the host: a loopback address, `localhost`, or the path of
 * a Unix socket.
 *
 * @internal
 */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || host.startsWith('/') || /^(::ffff:)?127\./.test(host)
}

/**
 * The address cannot be used for listening: the port is taken or not permitted, or the address belongs to
 * another machine.
 */
export class ListenError extends ConclaveError {
  override readonly name = 'ListenError'
  constructor(endpoint: Endpoint, cause: unknown) {
    const reasons = isUnixSocket(endpoint) ? SOCKET_REASONS : LISTEN_REASONS
    const reason = reasons[codeOf(cause) ?? ''] ?? messageOf(cause)
    super(`cannot listen on ${formatEndpoint(endpoint)}: ${reason}`, { code: 'LISTEN', cause })
  }
}

const LISTEN_REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use; choose another, or 0 for any that is free',
  EACCES: 'this user may not use the port; choose one above 1023',
  EADDRNOTAVAIL: 'this host does not have that address',
}

const NO_SOCKETS = 'its file system has no sockets; choose a folder on another one'

const SOCKET_REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'there is another file of that name',
  EACCES: 'this user may not write to its folder',
  EPERM: NO_SOCKETS,
  ENOTSUP: NO_SOCKETS,
  EOPNOTSUPP: NO_SOCKETS,
}

/** Receives the events of a connection. `onClose` is called once, after all others. */
export interface ConnectionHandler {
  /** An outgoing connection is established. Never called for accepted connections. */
  onConnect?(): void
  /** Bytes have arrived, split at any point. The handler may keep the buffer. */
  onData(bytes: Buffer): void
  /** All bytes that `write` had to buffer were sent. */
  onDrain?(): void
  /** The connection has ended. `error` is set if the peer did not close it properly. */
  onClose(error?: Error): void
}

/** A stream of bytes in both directions. */
export interface Connection {
  readonly remote: Endpoint
  /** The address of this host that the connection uses. Absent before it is established, and for Unix domain sockets. */
  readonly localAddress?: string | undefined
  /** The address to which the name in `remote` has led, while the connection is established. @internal */
  readonly remoteAddress?: string | undefined
  /** The peer's identity, if it has shown a valid certificate over TLS. */
  readonly peer?: PeerIdentity | undefined
  /** Whether the connection uses TLS. Default: `false`. */
  readonly isSecure?: boolean
  /** Sets the handler. No event is delivered and no byte is read before this call. */
  start(handler: ConnectionHandler): void
  /**
   * Sends the bytes, which must not be changed afterwards. Returns `false` if they wait in memory. Then
   * `onDrain` follows.
   */
  write(bytes: Uint8Array): boolean
  /** Like `write`, but the bytes may wait a few seconds for the next write. For heartbeats. @internal */
  writeLazily?(bytes: Uint8Array): void
  /** Like `write`, but the bytes may wait for a microtask, to share a system call. @internal */
  writeSoon?(bytes: Uint8Array): boolean
  /** Like `destroy`, but the other side may learn of it only in the next turn of the event loop. @internal */
  destroyLazily?(): void
  /**
   * Number of written bytes that are still in memory. If this is 0 right after a `write`, the system has
   * copied all of them, and their buffer can be reused. `undefined` if this is not known.
   */
  readonly heldBytes?: number | undefined
  /** Stops reading, which slows the peer down. `resume` continues. */
  pause(): void
  resume(): void
  /** Closes the connection after all written bytes were sent. */
  end(): void
  /** Closes the connection at once and discards unsent bytes. */
  destroy(): void
}

/** Accepts connections until it is closed. */
export interface Listener {
  /** The address. It contains the actual port if port 0 was requested. */
  readonly endpoint: Endpoint
  /** Stops accepting connections. Existing ones stay open. */
  close(): Promise<void>
}

/** The port for the network: real, with TLS, or simulated. */
export interface Network {
  /** Begins to connect. `onClose` reports failures. */
  connect(endpoint: Endpoint): Connection
  /**
   * Resolves when connections are accepted. Rejects with `ListenError` if this is impossible. An existing
   * Unix socket with this path is replaced, because a killed process leaves its socket behind. The caller
   * must make sure that no other process listens on it.
   */
  listen(endpoint: Endpoint, onConnection: (connection: Connection) => void): Promise<Listener>
  /** Returns all addresses of a host name. Returns an address unchanged. */
  lookup(host: string): Promise<readonly string[]>
  /** Returns the hosts and ports of a DNS SRV name, the preferred ones first. Absent if there is no DNS. */
  lookupService?(name: string): Promise<readonly Endpoint[]>
}
