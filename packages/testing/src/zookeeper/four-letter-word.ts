import { openSocket, type Endpoint } from '@conclave/core'

/**
 * Sends one of ZooKeeper's four-letter words (`ruok`, `srvr`, `mntr`, ...), and resolves with the whole
 * answer. It is empty if the server closes the connection without one. Rejects if the connection fails, or
 * after `timeoutMs` (default: 5,000).
 */
export function fourLetterWord(endpoint: Endpoint, word: string, timeoutMs = 5_000): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = openSocket(endpoint)
    const chunks: Buffer[] = []
    socket.setTimeout(timeoutMs, () =>
      socket.destroy(new Error(`${word} was not answered in ${timeoutMs} ms`)),
    )
    socket.once('connect', () => socket.write(word))
    socket.on('data', chunk => chunks.push(chunk))
    socket.once('error', reject)
    socket.once('close', () => resolve(Buffer.concat(chunks).toString()))
  })
}
