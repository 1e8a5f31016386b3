// Shows each request of a host to its `onRequest`, which may cause a fault before or after the request leaves.

import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import type { Connection } from '@conclave/core'
import { FrameDecoder } from '@conclave/protocol'
import type { Host } from './host.ts'

/** The frames of a tunnel: four bytes of length, the type, four bytes for the stream, and the payload. */
const Frame = { open: 1, data: 2, headBytes: 9 }

function typeOf(bytes: Uint8Array): string | undefined {
  return /"type":"(\w+)"/.exec(Buffer.from(bytes.subarray(0, 200)).toString())?.[1]
}

/** Makes each answer of a server a packet of its own. */
export function frameByFrame(connection: Connection): Connection {
  const [write, decoder] = [connection.write.bind(connection), new FrameDecoder()]
  connection.write = bytes => {
    decoder.push(Buffer.from(bytes), (buffer, start, end) => void write(buffer.subarray(start - 4, end)))
    return true
  }
  return connection
}

/** The messages between two hubs have names such as `peer.assign`. */
export function toPeer(host: Host, connection: Connection): Connection {
  const write = connection.write.bind(connection)
  connection.write = bytes => {
    const type = typeOf(bytes)
    return type === undefined ? write(bytes) : host.onRequest(`peer.${type}`, () => write(bytes))
  }
  return connection
}

/** Returns as much of a socket as a tunnel uses. Its requests have names such as `open seat` and `tunnel.welcome`. */
export function socketOf(host: Host, connection: Connection): Socket {
  const corked: Buffer[] = []
  let corks = 0
  const write = (frames: Buffer): boolean => {
    if (corks > 0) return corked.push(frames) > 0
    const payload = frames.subarray(Frame.headBytes)
    const type = frames[4] === Frame.data ? typeOf(payload) : undefined
    const request = frames[4] === Frame.open ? `open ${payload.toString()}` : type && `tunnel.${type}`
    const send = () => connection.write(frames)
    return request === undefined ? send() : host.onRequest(request, send)
  }
  const socket = Object.assign(new EventEmitter(), {
    localAddress: host.movedTo ?? host.name,
    remoteAddress: connection.remote.host,
    writableLength: 0,
    write,
    cork: () => corks++,
    uncork() {
      if (--corks === 0) corked.splice(0).forEach(write)
    },
    destroy: () => connection.destroy(),
    destroySoon: () => connection.end(),
    unref: () => socket,
    setNoDelay: () => socket,
  })
  connection.start({
    onConnect: () => socket.emit('secureConnect'),
    onData: bytes => socket.emit('data', bytes),
    onClose: error => {
      if (error !== undefined) socket.emit('error', error)
      socket.emit('close')
    },
  })
  return socket as unknown as Socket
}
