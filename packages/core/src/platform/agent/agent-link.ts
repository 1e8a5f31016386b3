// Any thread of any process of a copy can report to its agent, even behind wrappers such as `npm start`. The link is a
// loopback port, which needs no folder that a deployment could remove. Other users can reach such a port, or take it over
// after the agent's death. So each line is encrypted with a key that only the copy's environment contains.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { isMainThread } from 'node:worker_threads'
import { isRecord } from '../../json.ts'
import { nodeClock } from '../node-clock.ts'
import { startListening } from '../node-listener.ts'
import { exitCodeOf } from '../stop-signal.ts'

/** Contains the port and the key of the link. @internal */
export const AGENT_LINK_VARIABLE = 'CONCLAVE_AGENT_LINK'

/** The interval of a copy's heartbeats. @internal */
export const ALIVE_MS = 2_000

const HOST = '127.0.0.1'
const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** Enough for a session with a bundle of certificates. */
const MAX_LINE_CHARS = 4 * 1024 * 1024
/** The limits for connections that have not shown the key yet. A thread's first message is short. */
const MAX_STRANGERS = 128
const MAX_FIRST_LINE_CHARS = 4_096

/** Returns a variable that an agent has set for this process. @internal */
export function agentVariable(name: `CONCLAVE_${string}`): string | undefined {
  return process.env[AGENT_LINK_VARIABLE] === undefined ? undefined : process.env[name] || undefined
}

let send: ((message: object) => void) | undefined

/** Sends JSON with buffers. Does nothing if no agent has started this process or an ancestor. @internal */
export function sendToAgent<Message extends { readonly type: string }>(message: Message): void {
  send ??= openLink()
  send?.(message)
}

function openLink(): typeof send {
  const [, port, key] = /^(\d+):([\da-f]{64})$/.exec(process.env[AGENT_LINK_VARIABLE] ?? '') ?? []
  if (key === undefined) return undefined
  // Without the link, the sessions of this process end by their timeout.
  const socket = connect({ host: HOST, port: Number(port), noDelay: true }).on('error', () => {})
  socket.unref()
  const write = (message: object): void => {
    if (socket.writable) socket.write(`${encrypt(message, Buffer.from(key, 'hex'))}\n`)
  }
  const showLife = (): void => {
    write({ type: 'alive' })
    if (socket.writable) nodeClock.setTimer(ALIVE_MS, showLife, { unref: true })
  }
  if (!isMainThread) return write
  showLife()
  createInterface({ input: socket })
    .on('error', () => {})
    .on('line', line => typeOf(decrypt(line, Buffer.from(key, 'hex'))) === 'stop' && actOnSigterm())
  return write
}

/** Does what SIGTERM does on a system with signals. */
function actOnSigterm(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.exit(exitCodeOf('SIGTERM'))
}

function typeOf(message: unknown): unknown {
  return isRecord(message) ? message['type'] : undefined
}

/** The agent's end of the links of one copy. @internal */
export interface AgentLinks {
  /** The value for `AGENT_LINK_VARIABLE`. */
  readonly address: string
  /**
   * Stands in for SIGTERM on Windows. Asks the process with the oldest link once, which is the program rather than one of its helpers.
   * Returns `false` if no process has a link.
   */
  askToEnd(): boolean
  /** Waits up to `patienceMs` for the last messages of processes that have ended. */
  close(patienceMs: number): Promise<void>
}

/** `sender` identifies one thread. @internal */
export interface AgentLinkHandler {
  onMessage(message: unknown, sender: object): void
  onClose(sender: object): void
}

/** Rejects with `ListenError`. @internal */
export async function acceptAgentLinks(handler: AgentLinkHandler): Promise<AgentLinks> {
  const key = randomBytes(32)
  const sockets = new Set<Socket>()
  const strangers = new Set<Socket>()
  /** The links of main threads, which alone send heartbeats. */
  const processes = new Set<Socket>()
  let asked: Socket | undefined
  const server = createServer(socket => {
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
        processes.delete(socket)
        handler.onClose(socket)
      })
    socket.setEncoding('latin1').on('data', (text: string) => {
      const lines = (rest + text).split('\n')
      rest = lines.pop()!
      for (const line of lines) {
        const message = decrypt(line, key)
        if (message === undefined) return void socket.destroy()
        strangers.delete(socket)
        if (typeOf(message) === 'alive') processes.add(socket)
        handler.onMessage(message, socket)
      }
      if (rest.length > (strangers.has(socket) ? MAX_FIRST_LINE_CHARS : MAX_LINE_CHARS)) socket.destroy()
    })
  })
  const listener = await startListening(server, { host: HOST, port: 0 })
  return {
    address: `${listener.endpoint.port}:${key.toString('hex')}`,
    askToEnd() {
      const [oldest] = processes
      if (oldest !== asked) oldest?.write(`${encrypt({ type: 'stop' }, key)}\n`)
      asked = oldest
      return oldest !== undefined
    },
    async close(patienceMs) {
      const timer = nodeClock.setTimer(patienceMs, () => sockets.forEach(socket => socket.destroy()))
      await listener.close()
      timer.cancel()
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
