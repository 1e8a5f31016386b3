import { nodePlatform, tlsNetwork, type TlsOptions } from '@conclave/core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { closeSession, ConnectionLossError, ZooKeeper } from '@conclave/client'
import { EmbeddedServer } from '@conclave/server'
import {
  eventually,
  FaultProxy,
  VirtualClock,
  temporaryFolder,
  testCertificates,
  type TemporaryFolder,
} from '@conclave/testing'

const { authority, stranger, server: serverCertificate, client, elsewhere } = testCertificates()
const trusting: TlsOptions = { ca: authority.cert, cert: client.cert, key: client.key }

let folder: TemporaryFolder
let server: EmbeddedServer

beforeAll(async () => {
  folder = temporaryFolder()
  const network = tlsNetwork({
    ca: authority.cert,
    cert: serverCertificate.cert,
    key: serverCertificate.key,
    clientAuth: 'require',
  })
  const platform = { ...nodePlatform, network }
  server = await EmbeddedServer.start({ dataDir: folder.path, port: 0, tickTimeMs: 200, platform })
})

afterAll(async () => {
  await server.close()
  await folder.remove()
})

const short = { establishTimeoutMs: 300, sessionTimeoutMs: 4_000 }

/** The wait ends only after a handshake has failed, however long that takes on a busy machine. */
async function refusalOf(connectString: string, network: typeof nodePlatform.network) {
  const clock = new VirtualClock()
  let hasFailed = false
  const connect: typeof network.connect = (...args) => {
    const connection = network.connect(...args)
    const start = connection.start.bind(connection)
    connection.start = handler =>
      start({
        onConnect: () => handler.onConnect?.(),
        onData: data => handler.onData(data),
        onClose: error => {
          hasFailed = true
          handler.onClose(error)
        },
      })
    return connection
  }
  const platform = { clock, network: { ...network, connect } }
  const refusal = ZooKeeper.connect(connectString, { ...short, platform }).catch(error => error)
  await eventually(() => hasFailed)
  await clock.advance(short.sessionTimeoutMs)
  return refusal
}

describe('tls', () => {
  test('session - it works over TLS with both sides proven', async () => {
    const zk = await ZooKeeper.connect(server.connectString, { tls: trusting })
    await zk.create('/a', 'x'.repeat(100_000))
    expect((await zk.getData('/a')).stat.dataLength).toBe(100_000)
    const { session } = zk
    await zk.detach()
    expect(await closeSession(server.connectString, session, { tls: trusting })).toBe(true)
  })

  test('names - the certificate must be for the name in the connect string, not for its address', async () => {
    await using elsewhereFolder = temporaryFolder()
    const network = tlsNetwork({ ca: authority.cert, ...elsewhere })
    const platform = { ...nodePlatform, network }
    await using other = await EmbeddedServer.start({ dataDir: elsewhereFolder.path, port: 0, platform })
    const { port } = other.endpoint
    // With this lookup, every name leads to this host.
    const lookup = (): Promise<readonly string[]> => Promise.resolve(['127.0.0.1'])
    const everywhere = { ...tlsNetwork(trusting), lookup }
    const zk = await ZooKeeper.connect(`elsewhere.example:${port}`, {
      establishTimeoutMs: 60_000,
      platform: { network: everywhere },
    })
    await zk.close()
    for (const host of ['127.0.0.1', 'localhost'])
      expect((await refusalOf(`${host}:${port}`, everywhere)).message).toMatch(/does not match certificate/)
  })

  test.each([
    ['an authority that is not known', { ...trusting, ca: stranger.cert }],
    ['no certificate of the client', { ca: authority.cert }],
  ])('refusal - %s: the error says that no server could be reached, and why', async (_, tls) => {
    const error = await refusalOf(server.connectString, tlsNetwork(tls))
    expect(error).toBeInstanceOf(ConnectionLossError)
    expect(error.message).toMatch(/no ZooKeeper server could be reached: ./)
  })

  test('renewal - a function is asked for each connection, and the session goes on', async () => {
    const proxy = await FaultProxy.start(server.endpoint)
    const asked: string[] = []
    const zk = await ZooKeeper.connect(proxy.connectString, {
      tls: () => {
        asked.push('certificate')
        return trusting
      },
    })
    const { sessionId } = zk.session
    proxy.cut()
    await zk.sync()
    expect([zk.session.sessionId, asked.length]).toEqual([sessionId, 2])
    await zk.close()
    await proxy.close()
  })

  test('plain text - a client without TLS gets nowhere', async () => {
    await expect(ZooKeeper.connect(server.connectString, short)).rejects.toBeInstanceOf(ConnectionLossError)
  })
})
