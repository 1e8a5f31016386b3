// What one server asks of the others, and how they carry it out.

import type { Adapter, Selection, Socket } from './framework.ts'
import type { Answer } from './requests.ts'

/** A `Selection` as JSON. */
interface Target {
  readonly rooms: readonly string[]
  readonly except: readonly string[]
  readonly flags: Selection['flags']
}

export type Command =
  | { readonly type: 'broadcast'; readonly target: Target; readonly packet: unknown }
  | { readonly type: 'join' | 'leave'; readonly target: Target; readonly rooms: readonly string[] }
  | { readonly type: 'disconnect'; readonly target: Target; readonly closesTransport: boolean }
  | { readonly type: 'fetch'; readonly target: Target }
  | { readonly type: 'serverEvent'; readonly args: readonly unknown[] }

type Reply = (answer: Answer) => void

export function targetOf({ rooms, except = new Set(), flags }: Selection): Target {
  return { rooms: [...rooms], except: [...except], flags }
}

/** Applies another server's command to this server's clients. A command with `reply` expects answers. */
export function obey(adapter: Adapter, command: Command, reply: Reply | undefined): void {
  if (command.type === 'serverEvent') {
    const ack = reply === undefined ? [] : [(value: unknown) => reply({ values: [value] })]
    return adapter.nsp._onServerSideEmit([...command.args, ...ack])
  }
  const { rooms, except, flags } = command.target
  const selection = { rooms: new Set(rooms), except: new Set(except), flags: { ...flags, local: true } }
  switch (command.type) {
    case 'broadcast':
      if (reply === undefined) return adapter.broadcast(command.packet, selection)
      return broadcastWithAck(adapter, command.packet, selection, reply)
    case 'join':
      return adapter.addSockets(selection, command.rooms)
    case 'leave':
      return adapter.delSockets(selection, command.rooms)
    case 'disconnect':
      return adapter.disconnectSockets(selection, command.closesTransport)
    case 'fetch':
      void adapter.fetchSockets(selection).then(sockets => reply?.({ values: sockets.map(detailsOf) }))
  }
}

function broadcastWithAck(adapter: Adapter, packet: unknown, selection: Selection, reply: Reply): void {
  let missing: number | undefined
  adapter.broadcastWithAck(
    packet,
    selection,
    clientCount => {
      // The first count is that of this server. The later counts stand for the other servers.
      if (missing !== undefined) return
      missing = clientCount
      reply({ clientCount, hasMore: missing > 0 })
    },
    value => reply({ values: [value], hasMore: --missing! > 0 }),
  )
}

/** Leaves out the `sessionStore` that express-session's wrappers add to the handshake, because it has cycles. */
function detailsOf({ id, handshake, rooms, data }: Socket): Socket {
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data }
}
