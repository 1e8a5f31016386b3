import { codeOf, messageOf, nodeClock, nodeNetwork, type Endpoint, type Network } from '@conclave/core'

const CONNECT_MS = 2_000
/** A busy server needs seconds for a handshake. */
const HANDSHAKE_TIMEOUT_MS = 5_000
/** The id 0, which no server has. The server then closes the connection, and logs one line without a stack trace. */
const GREETING = Buffer.alloc(8)

export type KnockResult = 'open' | 'refused' | 'silent'

export interface ElectionTest {
  readonly port: KnockResult
  /** Why the handshake fails, although the port is open. */
  readonly failure?: string | undefined
}

/** Knocks at each address of the name, so that a firewall for IPv6 hides no answer over IPv4. */
export async function knock({ host, port }: Endpoint): Promise<KnockResult> {
  const addresses = await nodeNetwork.lookup(host).catch(() => [])
  const results = await Promise.all(addresses.map(address => knockAt({ host: address, port })))
  return results.includes('open') ? 'open' : results.includes('refused') ? 'refused' : 'silent'
}

function knockAt(endpoint: Endpoint): Promise<KnockResult> {
  return new Promise(resolve => {
    const connection = nodeNetwork.connect(endpoint)
    const timer = nodeClock.setTimer(CONNECT_MS, () => connection.destroy())
    connection.start({
      onConnect() {
        resolve('open')
        connection.end()
      },
      onData() {},
      onClose(error) {
        timer.cancel()
        resolve(codeOf(error) === 'ECONNREFUSED' ? 'refused' : 'silent')
      },
    })
  })
}

/** Does what another server does before it votes. `network` has the certificate of a server. */
export async function testElectionPort(network: Network, endpoint: Endpoint): Promise<ElectionTest> {
  const failure = await shakeHands(network, endpoint)
  if (failure === undefined) return { port: 'open' }
  const port = await knock(endpoint)
  return port === 'open' ? { port, failure } : { port }
}

/** Waits until the server closes the connection, because TLS 1.3 refuses a client's certificate only after the handshake. */
function shakeHands(network: Network, endpoint: Endpoint): Promise<string | undefined> {
  return new Promise(resolve => {
    const connection = network.connect(endpoint)
    let isConnected = false
    const timer = nodeClock.setTimer(HANDSHAKE_TIMEOUT_MS, () => {
      resolve('no answer')
      connection.destroy()
    })
    connection.start({
      onConnect() {
        isConnected = true
        connection.write(GREETING)
      },
      onData() {},
      onClose(error) {
        timer.cancel()
        const code = codeOf(error)
        if (isConnected && code?.startsWith('ERR_SSL') !== true) resolve(undefined)
        else resolve(code ?? (error === undefined ? 'the connection is closed' : messageOf(error)))
      },
    })
  })
}
