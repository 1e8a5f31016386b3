// The parts of Socket.IO that the adapter uses. They are declared here, so that Conclave builds without Socket.IO.

export interface Selection {
  readonly rooms: ReadonlySet<string>
  readonly except?: ReadonlySet<string>
  readonly flags?: { readonly local?: boolean; readonly volatile?: boolean; readonly timeout?: number }
}

export interface Socket {
  readonly id: string
  readonly handshake: object
  readonly rooms: Iterable<string>
  readonly data: unknown
}

export interface Server {
  readonly _opts?: { readonly connectionStateRecovery?: unknown }
  adapter(): new (namespace: Namespace) => Adapter
}

export interface Namespace {
  readonly name: string
  readonly server: Server
  readonly adapter: Adapter | undefined
  readonly sockets: ReadonlyMap<string, { readonly conn: { close(): void } }>
  use(middleware: (socket: unknown, next: () => void) => void): void
  _onServerSideEmit(args: readonly unknown[]): void
}

export interface Adapter {
  readonly nsp: Namespace
  init(): Promise<void> | void
  close(): Promise<void> | void
  serverCount(): Promise<number>
  broadcast(packet: unknown, selection: Selection): void
  broadcastWithAck(
    packet: unknown,
    selection: Selection,
    onClientCount: (count: number) => void,
    onAck: (value: unknown) => void,
  ): void
  addSockets(selection: Selection, rooms: readonly string[]): void
  delSockets(selection: Selection, rooms: readonly string[]): void
  disconnectSockets(selection: Selection, closesTransport: boolean): void
  fetchSockets(selection: Selection): Promise<Socket[]>
  serverSideEmit(args: unknown[]): void
}

/**
 * Returns the in-memory adapter of the server's own copy of Socket.IO, which is the default of a new `Server`. An import could
 * find another copy, or none if only a framework depends on Socket.IO.
 */
export function memoryAdapterOf(server: Server): new (namespace: Namespace) => Adapter {
  // Skip the application's subclasses, whose constructors may need arguments.
  let prototype = Object.getPrototypeOf(server) as object
  while ('adapter' in Object.getPrototypeOf(prototype)) prototype = Object.getPrototypeOf(prototype) as object
  return new (prototype.constructor as new () => Server)().adapter()
}
