import { connectCluster } from 'conclave'

/** A hot reload runs this module again. The global object survives, and so does the connection. */
const CONNECTION = Symbol.for('example.cluster')

export async function mailQueue() {
  const connect = process.env.CONCLAVE_CONNECT ?? 'embedded:./data'
  globalThis[CONNECTION] ??= connectCluster({ connect }).catch(error => {
    // The next request tries again.
    delete globalThis[CONNECTION]
    throw error
  })
  return (await globalThis[CONNECTION]).queue('mails')
}
