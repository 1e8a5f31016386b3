import { nodeClock } from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { askServer, type Asked } from './ask.ts'
import { checkReachable, findOwnServer, findServer } from './find.ts'
import { savedSettings } from './settings.ts'

/** A server that does not answer within this time is stuck or suspended. */
const ANSWER_TIMEOUT_MS = 5_000

/** The status of a folder's server: plain data, ready for JSON. Unknown fields are absent. @internal */
export interface ServerStatus extends Partial<Figures> {
  /**
   * `notListening`: the process is loading its data, or is about to exit. `notAnswering`: the process listens, or did,
   * and does not answer.
   */
  readonly state: 'running' | 'notListening' | 'notAnswering' | 'stopped'
  readonly dataDir: string
  /** As the server's own container knows it. */
  readonly pid?: number
  readonly host?: string
  readonly port?: number
  readonly startedAt?: string
  readonly uptimeMs?: number
}

/** What a server reports about itself. Its configuration can forbid some of it. */
interface Figures {
  /** `standalone`, or `read-only` while the server cannot write to its disk. */
  readonly mode: string | undefined
  readonly sessions: number | undefined
  readonly znodes: number | undefined
  /** In hexadecimal. */
  readonly zxid: string | undefined
}

/**
 * Finds the server of a folder, and asks for its state. `config` is the server's configuration, if the user names one.
 *
 * @internal
 */
export async function serverStatus(folder: string, config: string | undefined): Promise<ServerStatus> {
  // Root manages the servers of other users, and reading the status reveals no secret.
  const find = process.getuid?.() === 0 ? findServer : findOwnServer
  const found = await find(folder)
  if (found === undefined) return { state: 'stopped', dataDir: folder }
  checkReachable(folder, found)
  const { identity, address } = found
  const { pid } = identity
  if (address === undefined) return { state: 'notListening', dataDir: folder, pid }
  const { host, port, startedAt } = address
  const settings = savedSettings(folder, address)
  const figures = await figuresOf(await howToAsk(address, config ?? settings?.config))
  // The server may have died meanwhile. A killed process also keeps its lock until its last thread has ended.
  if (figures === undefined && (await find(folder)) === undefined)
    return { state: 'stopped', dataDir: folder }
  return {
    state: figures === undefined ? 'notAnswering' : 'running',
    dataDir: folder,
    pid,
    host,
    port,
    startedAt,
    uptimeMs: Math.max(0, Math.round(nodeClock.wallMs() - Date.parse(startedAt))),
    ...figures,
  }
}

/**
 * A port that accepts only TLS may ask for a certificate. Use the server's own certificate: its authority is one that
 * the server trusts.
 */
async function howToAsk(address: ServerAddress, config: string | undefined): Promise<Asked> {
  const { host, port, isSecure } = address
  if (isSecure === undefined || config === undefined) return address
  const { readZooCfgFile } = await import('@conclave/server')
  try {
    const source = readZooCfgFile(config).options.secure?.tls
    const tls = typeof source === 'function' ? source() : source
    return { host, port, isSecure, tls }
  } catch {
    // Ask without a certificate.
    return address
  }
}

/** Returns `undefined` if the server does not answer. */
async function figuresOf(asked: Asked): Promise<Figures | undefined> {
  let answers = ''
  try {
    // Ask one after the other: the server may limit the number of connections.
    for (const word of ['srvr', 'mntr', 'isro'])
      answers += `${await askServer(asked, word, ANSWER_TIMEOUT_MS)}\n`
  } catch {
    return undefined
  }
  const find = (pattern: RegExp): string | undefined => pattern.exec(answers)?.[1]
  const findNumber = (pattern: RegExp): number | undefined => {
    const text = find(pattern)
    return text === undefined ? undefined : Number(text)
  }
  return {
    mode: /^ro$/m.test(answers) ? 'read-only' : find(/^Mode: (.+)$/m),
    sessions: findNumber(/^zk_global_sessions\t(\d+)$/m),
    znodes: findNumber(/^Node count: (\d+)$/m),
    zxid: find(/^Zxid: (.+)$/m),
  }
}
