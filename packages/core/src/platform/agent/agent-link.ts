// Any thread of any process of a replica can report to its agent, even behind wrappers such as `npm start`. The link is a
// loopback port, which needs no folder that a deployment could remove. Other users can reach such a port, or take it over
// after the agent's death. So each line is encrypted with a key that only the replica's environment contains.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { isMainThread } from 'node:worker_threads'
import { deferred, type Deferred } from '../../deferred.ts'
import { isRecord } from '../../json.ts'
import { nodeClock } from '../node-clock.ts'
import { startListening } from '../node-listener.ts'
import { exitCodeOf } from '../stop-signal.ts'
import type { AgentNotice, AgentVerdict, HandOverNotice, ReplicaReport } from './agent-messages.ts'

/** Contains the port and the key of the link. @internal */
export const AGENT_LINK_VARIABLE = 'CONCLAVE_AGENT_LINK'

/** Announces that the agent sends verdicts. It is a separate variable, because old replicas parse the link's strictly. @internal */
export const AGENT_VERDICTS_VARIABLE = 'CONCLAVE_AGENT_VERDICTS'

/** The interval of a replica's heartbeats. @internal */
export const ALIVE_MS = 2_000

/** An agent answers at once, unless it is frozen or an old agent has inherited the variable. */
const FIRST_VERDICT_TIMEOUT_MS = 3_000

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

let link: ((message: object) => void) | undefined
const verdictListeners = new Set<(verdict: AgentVerdict | undefined) => void>()

/** Sends JSON with buffers. Does nothing if no agent has started this process or an ancestor. @internal */
export function sendToAgent<Message extends { readonly type: string }>(message: Message): void {
  link ??= openLink()
  link?.(message)
}

/** `sendToAgent` for the messages that agents know. @internal */
export const reportToAgent: (report: ReplicaReport) => void = sendToAgent

let verdict: AgentVerdict | undefined
let firstVerdict: Deferred<void> | undefined

/** Returns `undefined` without an agent, under an agent up to 0.7.0, and before `awaitAgentVerdict` has resolved. @internal */
export function agentVerdict(): AgentVerdict | undefined {
  return verdict
}

/** Resolves when `agentVerdict` is current, or the agent has not answered in time. @internal */
export async function awaitAgentVerdict(): Promise<void> {
  if (agentVariable(AGENT_VERDICTS_VARIABLE) === undefined) return
  if (firstVerdict === undefined) {
    firstVerdict = deferred()
    const timer = nodeClock.setTimer(FIRST_VERDICT_TIMEOUT_MS, firstVerdict.resolve)
    void firstVerdict.promise.then(() => timer.cancel())
    reportToAgent({ type: 'subscribe' })
  }
  await firstVerdict.promise
}

/** Calls the listener after each change of `agentVerdict`. Returns a function that removes the listener. @internal */
export function onAgentVerdict(listener: (verdict: AgentVerdict | undefined) => void): () => void {
  verdictListeners.add(listener)
  void awaitAgentVerdict()
  return () => void verdictListeners.delete(listener)
}

const handOverListeners = new Set<(notice: HandOverNotice) => void>()

/** Calls the listener when the agent asks for a handover. Returns a function that removes the listener. @internal */
export function onHandOverNotice(listener: (notice: HandOverNotice) => void): () => void {
  handOverListeners.add(listener)
  void awaitAgentVerdict()
  return () => void handOverListeners.delete(listener)
}

function setVerdict(next: AgentVerdict | undefined): void {
  verdict = next
  firstVerdict?.resolve()
  for (const listener of [...verdictListeners]) listener(next)
}

function openLink(): typeof link {
  const [, port, hexKey] = /^(\d+):([\da-f]{64})$/.exec(process.env[AGENT_LINK_VARIABLE] ?? '') ?? []
  if (hexKey === undefined) return undefined
  const key = Buffer.from(hexKey, 'hex')
  // Without the link, the sessions of this process end by their timeout, and the process judges its health alone.
  const socket = connect({ host: HOST, port: Number(port), noDelay: true })
    .on('error', () => {})
    .on('close', () => setVerdict(undefined))
  socket.unref()
  const write = (message: object): void => {
    if (socket.writable) socket.write(`${encrypt(message, key)}\n`)
  }
  const showLife = (): void => {
    write({ type: 'alive' })
    if (socket.writable) nodeClock.setTimer(ALIVE_MS, showLife, { unref: true })
  }
  if (isMainThread) showLife()
  createInterface({ input: socket })
    .on('error', () => {})
    .on('line', line => {
      const notice = decrypt(line, key) as AgentNotice | undefined
      if (notice?.type === 'stop') actOnSigterm()
      if (notice?.type === 'verdict') setVerdict(notice.verdict)
      if (notice?.type === 'handOver') for (const listener of [...handOverListeners]) listener(notice)
    })
  return write
}

/** Does what SIGTERM does on a system with signals. */
function actOnSigterm(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.exit(exitCodeOf('SIGTERM'))
}

function typeOf(message: unknown): unknown {
  return isRecord(message) ? message['type'] : undefined
}

/** The agent's end of the links of one replica. @internal */
export interface AgentLinks {
  /** The value for `AGENT_LINK_VARIABLE`. */
  readonly address: string
  /**
   * Stands in for SIGTERM on Windows. Asks the process with the oldest link once, which is the program rather than one of its helpers.
   * Returns `false` if no process has a link.
   */
  askToEnd(): boolean
  /** Sends the notice to each thread that has subscribed. Later subscribers get the latest verdict. */
  publish(notice: Exclude<AgentNotice, { type: 'stop' }>): void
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
  const subscribers = new Set<Socket>()
  let asked: Socket | undefined
  let published: AgentVerdict | undefined
  const notify = (socket: Socket, notice: AgentNotice): void => void socket.write(`${encrypt(notice, key)}\n`)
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
        subscribers.delete(socket)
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
        if (typeOf(message) === 'subscribe') {
          subscribers.add(socket)
          if (published !== undefined) notify(socket, { type: 'verdict', verdict: published })
        }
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
      if (oldest !== asked && oldest !== undefined) notify(oldest, { type: 'stop' })
      asked = oldest
      return oldest !== undefined
    },
    publish(notice) {
      if (notice.type === 'verdict') published = notice.verdict
      for (const socket of subscribers) notify(socket, notice)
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
