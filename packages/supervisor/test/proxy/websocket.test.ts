import { once } from 'node:events'
import type { Socket } from 'node:net'
import { eventually } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { proxyTo, UPGRADE } from './rig.ts'

const RESTART = '\x88\x02\x03\xf4'
const MASKED_RESTART = '\x88\x82\0\0\0\0\x03\xf4'

/** Returns once the client has the replica's `first` bytes. */
async function openWebSocket(first: string) {
  const { open, drain, replicas } = await proxyTo([() => {}])
  const client = open(UPGRADE)
  const [, replica] = (await once(replicas[0]!, 'upgrade')) as [unknown, Socket]
  onTestFinished(() => void replica.destroy())
  let seen = ''
  replica.on('error', () => {}).on('data', bytes => (seen += bytes.toString('latin1')))
  replica.write(`HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n${first}`, 'latin1')
  await client.until(`\r\n\r\n${first}`)
  const frames = client.closed.then(text => text.slice(text.indexOf('\r\n\r\n') + 4))
  return { client, replica, drain, frames, seen: () => seen }
}

test.each([
  ['before any frame', '', '', ''],
  ['between frames', '\x81\x02hi', '\x81\x04late', '\x81\x02hi'],
  ['inside a payload', '\x81\x02h', 'i\x81\x04late', '\x81\x02hi'],
  ['inside a length', '\x82\x7e\0', `\x80${'a'.repeat(128)}\x89\0`, `\x82\x7e\0\x80${'a'.repeat(128)}`],
])(
  'stable port - a drain %s closes a WebSocket with 1012 at the next boundary',
  async (_, first, rest, sent) => {
    const { client, replica, drain, frames, seen } = await openWebSocket(first)
    const drained = drain()
    replica.write(rest, 'latin1')
    await client.until(RESTART)
    client.socket.write(MASKED_RESTART, 'latin1')
    await eventually(() => expect(seen()).toBe(MASKED_RESTART))
    replica.end(RESTART, 'latin1')
    await drained
    expect(await frames).toBe(sent + RESTART)
  },
)

test.each([
  ['no boundary comes', '\x81\x02h', ''],
  ['the client does not reply', '\x81\x02hi', RESTART],
  ['the replica has sent its own close frame', '\x88\x02\x03\xe8', ''],
])('stable port - a drain cuts a WebSocket if %s', { tags: ['ci'] }, async (_, first, added) => {
  const { drain, frames } = await openWebSocket(first)
  await drain()
  expect(await frames).toBe(first + added)
})

test('stable port - a WebSocket carries large frames to a slow client', { tags: ['ci'] }, async () => {
  const { client, replica, frames } = await openWebSocket('')
  const frame = `\x82\x7f\0\0\0\0\0\x80\0\0${'abcdefgh'.repeat(2 ** 20)}`
  client.socket.pause()
  replica.end(frame + frame, 'latin1')
  await eventually(() => client.socket.readableLength > 0)
  client.socket.resume()
  expect((await frames) === frame + frame).toBe(true)
})
