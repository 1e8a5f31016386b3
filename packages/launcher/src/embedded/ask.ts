import { askServer as askThrough, type HubDialer } from '@conclave/client'
import { connect as connectTls } from 'node:tls'
import { nodeClock, openSocket, TimeoutError, type Endpoint, type TlsOptions } from '@conclave/core'

/** Where a server listens, and how to connect to it. @internal */
export interface Asked extends Endpoint {
  /** Whether the port accepts only TLS. */
  readonly isSecure?: boolean
  /** Set if the server is that of a hub. */
  readonly hub?: HubDialer | undefined
  /** The client certificate, for servers that ask for one. */
  readonly tls?: Pick<TlsOptions, 'cert' | 'key' | 'passphrase'> | undefined
}

/**
 * Sends one of ZooKeeper's four-letter words and returns the answer. The answer is empty if the server closes the
 * connection without one. Rejects if nothing listens there, or if no answer comes in time.
 *
 * @internal
 */
export function askServer(asked: Asked, word: string, timeoutMs: number): Promise<string> {
  if (asked.hub !== undefined)
    return askThrough({ network: asked.hub, clock: nodeClock }, asked, word, { timeoutMs })
  const { host, port, isSecure = false, tls } = asked
  return new Promise((resolve, reject) => {
    // The word and its answer contain no secret, so any certificate will do.
    const socket = isSecure
      ? connectTls({ host, port, ...tls, rejectUnauthorized: false })
      : openSocket({ host, port })
    let answer = ''
    let isConnected = false
    const timer = nodeClock.setTimer(timeoutMs, () => {
      reject(new TimeoutError(`the answer to ${word}`, timeoutMs))
      socket.destroy()
    })
    socket.once('connect', () => (isConnected = true))
    socket.once(isSecure ? 'secureConnect' : 'connect', () => socket.write(word))
    socket.setEncoding('utf8').on('data', (text: string) => (answer += text))
    socket.on('error', error => !isConnected && reject(error))
    socket.once('close', () => {
      timer.cancel()
      resolve(answer)
    })
  })
}
