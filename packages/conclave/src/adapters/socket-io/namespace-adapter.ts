import { codeOf } from '@conclave/core'
import { targetOf, type Command } from './commands.ts'
import type { Adapter, Namespace, Selection, Socket } from './framework.ts'
import type { Answer } from './requests.ts'
import type { ServerLink } from './server-link.ts'

/** Socket.IO's own adapters wait as long for the acknowledgements of servers. */
const ACK_TIMEOUT_MS = 5_000
/** This outlasts the default session of a killed replica, so `fetchSockets` then resolves without that replica. */
const FETCH_TIMEOUT_MS = 15_000

export type AdapterClass = new (namespace: Namespace) => Adapter

/** Extends Socket.IO's in-memory adapter. Each call acts on the local clients at once, and never waits for the hub. */
export function adapterClassOf(MemoryAdapter: AdapterClass, link: ServerLink): AdapterClass {
  return class ConclaveAdapter extends MemoryAdapter {
    // Socket.IO's common test suite for adapters looks for leaked requests under these two names.
    readonly requests = link.requests
    readonly ackRequests = link.requests

    // Socket.IO 4.8.1 never calls `init`, so the constructor does the work.
    constructor(namespace: Namespace) {
      super(namespace)
      link.attach(this)
      namespace.use((_, admit) => void link.admitting.then(() => admit()))
    }

    override init(): Promise<void> {
      return link.admitting
    }

    override close(): void {
      link.detach(this)
    }

    override serverCount(): Promise<number> {
      return link.others().then(({ length }) => length + 1)
    }

    override broadcast(packet: unknown, selection: Selection): void {
      this.#tell(selection, () => ({ type: 'broadcast', target: targetOf(selection), packet }))
      super.broadcast(packet, selection)
    }

    override addSockets(selection: Selection, rooms: readonly string[]): void {
      this.#tell(selection, () => ({ type: 'join', target: targetOf(selection), rooms }))
      super.addSockets(selection, rooms)
    }

    override delSockets(selection: Selection, rooms: readonly string[]): void {
      this.#tell(selection, () => ({ type: 'leave', target: targetOf(selection), rooms }))
      super.delSockets(selection, rooms)
    }

    override disconnectSockets(selection: Selection, closesTransport: boolean): void {
      this.#tell(selection, () => ({ type: 'disconnect', target: targetOf(selection), closesTransport }))
      super.disconnectSockets(selection, closesTransport)
    }

    /** Socket.IO waits for one client count from each server in `serverCount`, also after a local broadcast. */
    override broadcastWithAck(
      packet: unknown,
      selection: Selection,
      onClientCount: (count: number) => void,
      onAck: (value: unknown) => void,
    ): void {
      if (selection.flags?.local === true)
        void link.others().then(others => others.forEach(() => onClientCount(0)))
      else this.#askForAcks(packet, selection, onClientCount, onAck)
      super.broadcastWithAck(packet, selection, onClientCount, onAck)
    }

    override async fetchSockets(selection: Selection): Promise<Socket[]> {
      if (selection.flags?.local === true) return super.fetchSockets(selection)
      const [command, remote] = [{ type: 'fetch', target: targetOf(selection) } as const, [] as unknown[]]
      const [local] = await Promise.all([
        super.fetchSockets(selection),
        this.#collect('fetchSockets', command, selection.flags?.timeout ?? FETCH_TIMEOUT_MS, remote),
      ])
      return local.concat(remote as Socket[])
    }

    override serverSideEmit(args: unknown[]): void {
      if (typeof args.at(-1) !== 'function') return link.tell(this.nsp.name, { type: 'serverEvent', args })
      const ack = args.pop() as (error: unknown, values: unknown[]) => void
      const values: unknown[] = []
      this.#collect('serverSideEmit', { type: 'serverEvent', args }, ACK_TIMEOUT_MS, values).then(
        () => ack(null, values),
        (error: unknown) => ack(error, values),
      )
    }

    #tell({ flags }: Selection, commandOf: () => Command): void {
      if (flags?.local !== true) link.tell(this.nsp.name, commandOf(), flags?.volatile)
    }

    #collect(what: string, command: Command, timeoutMs: number, into: unknown[]): Promise<void> {
      const onAnswer = ({ values = [] }: Answer): void => {
        for (const value of values) into.push(value)
      }
      return link.ask(this.nsp.name, command, { what, timeoutMs, onAnswer })
    }

    #askForAcks(
      packet: unknown,
      selection: Selection,
      onClientCount: (count: number) => void,
      onAck: (value: unknown) => void,
    ): void {
      const counted = new Set<string>()
      const onAnswer = ({ clientCount = 0, values = [] }: Answer, from: string): void => {
        if (!counted.has(from)) onClientCount(clientCount)
        counted.add(from)
        for (const value of values) onAck(value)
      }
      const command = { type: 'broadcast', target: targetOf(selection), packet } as const
      const timeoutMs = selection.flags?.timeout ?? ACK_TIMEOUT_MS
      link
        .ask(this.nsp.name, command, { what: 'a broadcast', timeoutMs, onAnswer })
        .catch((error: unknown) => {
          // Socket.IO reports its own timeout to the caller.
          if (codeOf(error) !== 'TIMEOUT') link.warn('a broadcast cannot be acknowledged', error)
        })
    }
  }
}
