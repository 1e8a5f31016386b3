import { messageOf, TimeoutError, type Clock, type Endpoint, type Network } from '@conclave/core'
import { ConnectionLossError } from '../errors.ts'

/** What `askServer` needs of the platform. `ZooKeeper.platform` has it. */
export interface AskPlatform {
  readonly network: Pick<Network, 'connect'>
  readonly clock: Clock
}

export interface AskOptions {
  /** The time to connect and to answer, in milliseconds. Default 3,000. */
  readonly timeoutMs?: number | undefined
  /** The maximum size of the answer, in bytes. The rest is cut off. Default 16 MiB. */
  readonly maxBytes?: number | undefined
}

/**
 * Sends one of ZooKeeper's four-letter words, such as `srvr`, over a connection of its own, and returns the answer. The answer is
 * empty if the server closes the connection without one. Rejects with `ConnectionLossError` or `TimeoutError`.
 */
export function askServer(
  { network, clock }: AskPlatform,
  endpoint: Endpoint,
  word: string,
  { timeoutMs = 3_000, maxBytes = 16 * 1024 * 1024 }: AskOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = network.connect(endpoint)
    const chunks: Buffer[] = []
    let bytes = 0
    let isConnected = false
    const finish = (error?: Error): void => {
      timer.cancel()
      connection.destroy()
      if (error === undefined) resolve(Buffer.concat(chunks).toString())
      else reject(error)
    }
    const timer = clock.setTimer(timeoutMs, () =>
      finish(new TimeoutError(`the answer to ${word}`, timeoutMs)),
    )
    connection.start({
      onConnect() {
        isConnected = true
        connection.write(Buffer.from(word))
      },
      onData(chunk) {
        chunks.push(chunk.subarray(0, maxBytes - bytes))
        bytes += chunk.length
        if (bytes >= maxBytes) finish()
      },
      onClose(cause) {
        // Some servers reset the connection right after their answer.
        if (isConnected) return finish()
        const reason = cause === undefined ? 'it closes the connection at once' : messageOf(cause)
        finish(new ConnectionLossError({ cause }, `the server cannot be reached: ${reason}`))
      },
    })
  })
}
