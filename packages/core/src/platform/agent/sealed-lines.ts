// Messages between processes of one user, over a loopback port. Such a port needs no folder that a deployment could remove. But
// other users can reach it, or take it over after its owner's death. So each line is encrypted with a key that the address contains.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { isRecord } from '../../json.ts'
import { nodeClock } from '../node-clock.ts'
import { startListening } from '../node-listener.ts'

const HOST = '127.0.0.1'
const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** Enough for a session with a bundle of certificates. */
const MAX_LINE_CHARS = 4 * 1024 * 1024
/** The limits for connections that have not shown the key yet. A client's first message is short. */
const MAX_STRANGERS = 128
const MAX_FIRST_LINE_CHARS = 4_096

/** One end of a connection. @internal */
export interface SealedPeer {
  readonly socket: Socket
  /** Sends JSON with buffers. Does nothing after the connection has ended. */
  send(message: object): void
}

/** @internal */
export interface SealedPort {
  /** The port and the key. It is a secret. */
  readonly address: string
  /** Waits up to `patienceMs` for the peers to end their connections. */
  close(patienceMs: number): Promise<void>
}

/** @internal */
export interface SealedHandler {
  onMessage(message: unknown, peer: SealedPeer): void
  onClose(peer: SealedPeer): void
}

/** Returns `undefined` for an invalid address. A failure only closes the socket. @internal */
export function connectSealed(
  address: string,
  onMessage: (message: unknown) => void,
): SealedPeer | undefined {
  const [, port, hexKey] = /^(\d+):([\da-f]{64})$/.exec(address) ?? []
  if (hexKey === undefined) return undefined
  const key = Buffer.from(hexKey, 'hex')
  const socket = connect({ host: HOST, port: Number(port), noDelay: true }).on('error', () => {})
  createInterface({ input: socket })
    .on('error', () => {})
    .on('line', line => {
      const message = decrypt(line, key)
      if (message !== undefined) onMessage(message)
    })
  return peerOf(socket, key)
}

/** Rejects with `ListenError`. @internal */
export async function listenSealed(handler: SealedHandler): Promise<SealedPort> {
  const key = randomBytes(32)
  const sockets = new Set<Socket>()
  const strangers = new Set<Socket>()
  const server = createServer(socket => {
    const peer = peerOf(socket, key)
    sockets.add(socket)
    if (strangers.add(socket).size > MAX_STRANGERS) {
      const [oldest] = strangers
      strangers.delete(oldest!.destroy())
    }
    let rest = ''
    socket
      .on('error', () => {})
      .on('close', () => {
        sockets.delete(socket)
        strangers.delete(socket)
        handler.onClose(peer)
      })
    socket.setEncoding('latin1').on('data', (text: string) => {
      const lines = (rest + text).split('\n')
      rest = lines.pop()!
      for (const line of lines) {
        const message = decrypt(line, key)
        if (message === undefined) return void socket.destroy()
        strangers.delete(socket)
        handler.onMessage(message, peer)
      }
      if (rest.length > (strangers.has(socket) ? MAX_FIRST_LINE_CHARS : MAX_LINE_CHARS)) socket.destroy()
    })
  })
  const listener = await startListening(server, { host: HOST, port: 0 })
  return {
    address: `${listener.endpoint.port}:${key.toString('hex')}`,
    async close(patienceMs) {
      const timer = nodeClock.setTimer(patienceMs, () => sockets.forEach(socket => socket.destroy()))
      await listener.close()
      timer.cancel()
    },
  }
}

function peerOf(socket: Socket, key: Buffer): SealedPeer {
  return {
    socket,
    send(message) {
      if (socket.writable) socket.write(`${encrypt(message, key)}\n`)
    },
  }
}

function encrypt(message: object, key: Buffer): string {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, key, nonce)
  const parts = [nonce, cipher.update(JSON.stringify(message)), cipher.final(), cipher.getAuthTag()]
  return Buffer.concat(parts).toString('base64')
}

/** Returns `undefined` if the sender lacks the key. */
function decrypt(line: string, key: Buffer): unknown {
  const bytes = Buffer.from(line, 'base64')
  try {
    const cipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES })
    cipher.setAuthTag(bytes.subarray(-TAG_BYTES))
    const json = Buffer.concat([cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()])
    return JSON.parse(json.toString(), (_name, value: unknown) =>
      isRecord(value) && value['type'] === 'Buffer' ? Buffer.from(value['data'] as number[]) : value,
    )
  } catch {
    return undefined
  }
}
