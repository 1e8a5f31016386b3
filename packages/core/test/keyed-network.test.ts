import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { afterEach, describe, expect, it } from 'vitest'
import {
  deferred,
  KeyRing,
  nodePlatform,
  type Connection,
  type Endpoint,
  type Listener,
  type Timer,
} from '../src/index.ts'

const key = Buffer.from('the key')
let listeners: Listener[] = []
let sockets: Socket[] = []

afterEach(async () => {
  for (const socket of sockets) socket.destroy()
  await Promise.all(listeners.map(listener => listener.close()))
  listeners = []
  sockets = []
})

/** Starts a server that sends back what it receives. */
async function listenAsEcho(keys = new KeyRing([key])): Promise<Endpoint> {
  const network = nodePlatform.keyedNetwork(keys)
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, connection =>
    connection.start({ onData: bytes => connection.write(bytes), onClose: () => {} }),
  )
  listeners.push(listener)
  return listener.endpoint
}

/** Rejects with the reason if the connection fails. */
function echo(endpoint: Endpoint, text: string, ...ownKeys: readonly Uint8Array[]): Promise<string> {
  const answer = deferred<string>()
  const connection: Connection = nodePlatform
    .keyedNetwork(new KeyRing(ownKeys.length === 0 ? [key] : ownKeys))
    .connect(endpoint)
  connection.start({
    onConnect: () => connection.write(Buffer.from(text)),
    onData: bytes => {
      answer.resolve(bytes.toString())
      connection.end()
    },
    onClose: error => answer.reject(error ?? new Error('closed')),
  })
  return answer.promise
}

/** Connects without the key. */
function stranger(endpoint: Endpoint, firstBytes: Uint8Array = Buffer.alloc(0)): Socket {
  const socket = connect(endpoint)
  socket.on('error', () => {}).write(firstBytes)
  sockets.push(socket)
  return socket
}

describe('keyed network', () => {
  it('two processes with the same key - talk to each other', async () => {
    expect(await echo(await listenAsEcho(), 'hello')).toBe('hello')
  })

  it('another key - does not connect', async () => {
    await expect(echo(await listenAsEcho(), 'hello', Buffer.from('a guess'))).rejects.toThrow(
      'unknown psk identity',
    )
  })

  it('a key used as it is, not derived - does not connect', async () => {
    const socket = connectTls({
      ...(await listenAsEcho()),
      ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
      maxVersion: 'TLSv1.2',
      pskCallback: keyId => ({ psk: key, identity: keyId! }),
    })
    await expect(once(socket, 'secureConnect')).rejects.toThrow('bad record mac')
  })

  it('a new key - old connections go on until the old key is removed, and then it opens no more', async () => {
    const newKey = Buffer.from('the new key')
    const keys = new KeyRing([key])
    const endpoint = await listenAsEcho(keys)
    const old = nodePlatform.keyedNetwork(new KeyRing([key])).connect(endpoint)
    const [answer, ended] = [deferred<string>(), deferred()]
    old.start({
      onConnect: () => keys.replace([newKey, key]),
      onData: bytes => answer.resolve(bytes.toString()),
      onClose: () => ended.resolve(),
    })
    old.write(Buffer.from('still here'))
    expect(await answer.promise).toBe('still here')
    expect(await echo(endpoint, 'old', key)).toBe('old')
    expect(await echo(endpoint, 'new', newKey)).toBe('new')
    keys.replace([newKey])
    await ended.promise
    await expect(echo(endpoint, 'old', key)).rejects.toThrow('unknown psk identity')
    expect(await echo(endpoint, 'both', key, newKey)).toBe('both')
  })

  it('a client that only knows TLS - does not connect', async () => {
    const socket = connectTls({ ...(await listenAsEcho()), rejectUnauthorized: false })
    await expect(once(socket, 'secureConnect')).rejects.toThrow('handshake failure')
  })

  it('plain bytes - end that connection and no other', async () => {
    const endpoint = await listenAsEcho()
    await once(stranger(endpoint, Buffer.from('GET / HTTP/1.1\r\n\r\n')), 'close')
    expect(await echo(endpoint, 'hello')).toBe('hello')
  })

  it('a handshake that never ends - is ended, however many bytes still come', { tags: ['ci'] }, async () => {
    const socket = stranger(await listenAsEcho(), Buffer.from([22, 3, 1, 1, 0]))
    let timer: Timer
    const drip = (): void => {
      socket.write(Buffer.from([1]))
      timer = nodePlatform.clock.setTimer(100, drip)
    }
    drip()
    await once(socket, 'close')
    timer!.cancel()
  })

  it('close - does not wait for handshakes', async () => {
    const endpoint = await listenAsEcho()
    const idle = stranger(endpoint)
    await once(idle, 'connect')
    const ended = once(idle, 'close')
    await listeners[0]!.close()
    await ended
  })
})
