import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { formatHubUrl, parseHubUrl, withoutSecret } from '../src/hub/hub-url.ts'
import { Liveness } from '../src/hub/liveness.ts'
import { TunnelStream, WINDOW_BYTES } from '../src/hub/tunnel-stream.ts'
import { Tunnel } from '../src/hub/tunnel.ts'

const PIN = 'p'.repeat(43)

test('hub URL - new URL accepts three hubs, two pins and any secret', () => {
  const endpoints = [
    { host: 'fd00::1', port: 7000 },
    { host: 'hub2', port: 1 },
    { host: 'fd00::3', port: 65_535 },
  ]
  const address = { endpoints, name: 'app', secret: 'a@b:c/d%?#', pins: [PIN, 'q'.repeat(43)] }
  expect(parseHubUrl(new URL(formatHubUrl(address)).href)).toEqual(address)
  expect(parseHubUrl(` conclave://a:b@hub/?key=${PIN}&outage=2m\n`)).toMatchObject({
    endpoints: [{ port: 7000 }],
    outageMs: 120_000,
  })
})

test.each([
  [`app:hunter2@hub1:7000,hub2:7000?key=${PIN}`, 'must have the form'],
  [`app:hunter2/x@hub?key=${PIN}`, 'must have the form'],
  [`app:hunter2@hub:65536?key=${PIN}`, 'must have the form'],
  [`hunter2@hub?key=${PIN}`, 'lacks NAME:SECRET@'],
  [`app:hunter2%@hub?key=${PIN}`, 'write it as %25'],
  [`app:hunter2@hub/shop?key=${PIN}`, 'neither a path'],
  [`app:hunter2@hub?key=${PIN.slice(1)}`, '43 characters'],
  ['app:hunter2@hub', 'needs ?key='],
  [`app:hunter2@hub?key=${PIN}&timeout=1`, 'unknown parameter'],
  [`app:hunter2@hub?key=${PIN}&outage=0`, 'needs a duration'],
])('hub URL - refuses %s, and never shows the secret', (rest, problem) => {
  expect(() => parseHubUrl(`conclave://${rest}`)).toThrow(problem)
  expect(() => parseHubUrl(`conclave://${rest}`)).not.toThrow('hunter2')
  expect(withoutSecret(`conclave://${rest}`)).not.toContain('hunter2')
})

test('liveness - pings when idle or unanswered, and gives up after silence or a freeze', () => {
  const verdictsOf = (...ticks) => {
    const liveness = new Liveness(0, true)
    return ticks.map((traffic, n) => liveness.tick(traffic, 250 * n) ?? '.').join('')
  }
  expect(verdictsOf('none', 'none', 'none', 'heard', 'none')).toBe('..ping..')
  expect(verdictsOf('sent', 'sent', ...Array(19).fill('none'))).toBe(`ping${'.'.repeat(19)}silent`)
  expect([19_999, 20_000].map(ms => new Liveness(0, true).tick('heard', ms))).toEqual([undefined, 'frozen'])
})

test('liveness - an idle application of a single hub pings after four seconds, and counts them towards a freeze', () => {
  const liveness = new Liveness(0, false)
  const verdicts = Array.from({ length: 16 }, (_, n) => liveness.tick('none', 250 * (n + 1)))
  expect(verdicts.indexOf('ping')).toBe(15)
  expect([19_999, 20_000].map(ms => liveness.isFrozen(ms))).toEqual([false, true])
})

async function tunnels(onStream, secret = '') {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const socket = connect(server.address() as never)
  const [accepted] = await once(server, 'connection')
  server.close()
  const settled = deferred<Error | void>()
  const hub = new Tunnel(accepted, {
    onGreeting: () => hub.greet({} as never),
    onStream,
    onClose: settled.resolve,
  })
  const app = new Tunnel(socket, { onGreeting: () => settled.resolve(), onClose() {} })
  app.greet({ secret } as never)
  const open = (service, handler = {}) => {
    const stream = new TunnelStream({ host: '', port: 0 })
    stream.start({ onData() {}, onClose() {}, ...handler })
    app.open(service, stream)
    return stream
  }
  return {
    hub,
    app,
    open,
    failure: await settled.promise,
    [Symbol.dispose]: () => app.destroy(new Error('over')),
  }
}

test('tunnel - a heartbeat leaves with the next frame, or else alone', { tags: ['ci'] }, async () => {
  let heard = ''
  using pair = await tunnels((_, stream) => stream.start({ onData: bytes => (heard += bytes), onClose() {} }))
  const [first, second] = [pair.open('first'), pair.open('second')]
  await eventually(() => pair.app.queuedBytes === 0)
  pair.app.takeTraffic()

  first.writeLazily(Buffer.from('a'))
  await new Promise(setImmediate)
  expect(pair.app.queuedBytes).toBeGreaterThan(0)
  expect(pair.app.takeTraffic()).toBe('none')
  second.write(Buffer.from('b'))
  await eventually(() => heard === 'ab')

  first.writeLazily(Buffer.from('c'))
  await eventually(() => heard === 'abc')
})

test('tunnel - frames that may wait share a write, and keep their order', async () => {
  const heard: string[] = []
  using pair = await tunnels((service, stream) =>
    stream.start({
      onData: bytes => heard.push(String(bytes)),
      onClose: () => heard.push(`end of ${service}`),
    }),
  )
  const [first, second] = [pair.open('first'), pair.open('second')]
  await eventually(() => pair.app.queuedBytes === 0)

  first.writeSoon(Buffer.from('a'))
  second.writeSoon(Buffer.from('b'))
  expect(pair.app.queuedBytes).toBe(20)
  await eventually(() => heard.length === 2)
  first.destroyLazily()
  await Promise.resolve()
  expect(pair.app.queuedBytes).toBe(9)
  await eventually(() => heard.length === 3)
  expect(heard).toEqual(['a', 'b', 'end of first'])
})

test(
  'tunnel - a small message waits behind at most one window of a large value',
  { tags: ['ci'] },
  async () => {
    let largeBytes = 0
    const before = deferred<number>()
    using pair = await tunnels((service, stream) =>
      stream.start({
        onData: bytes => (service === 'large' ? (largeBytes += bytes.length) : before.resolve(largeBytes)),
        onClose() {},
      }),
    )
    const large = pair.open('large')
    expect(large.write(Buffer.alloc(16_000_000))).toBe(false)
    large.end()
    pair.open('small').write(Buffer.of(1))
    expect(await before.promise).toBe(WINDOW_BYTES)
    await eventually(() => largeBytes === 16_000_000)
  },
)

test('tunnel - a paused reader holds its stream back, and gets all bytes before the end', async () => {
  const value = Buffer.from(Array.from({ length: 3 * WINDOW_BYTES }, (_, n) => n % 251))
  using pair = await tunnels((_, stream) => (stream.write(value), stream.end()))
  const chunks: Buffer[] = []
  const closed = deferred()
  const stream = pair.open('value', { onData: bytes => chunks.push(bytes), onClose: closed.resolve })
  stream.pause()
  await eventually(() => stream.queuedBytes === WINDOW_BYTES && pair.hub.queuedBytes === 2 * WINDOW_BYTES)
  stream.resume()
  await closed.promise
  expect(Buffer.concat(chunks).equals(value)).toBe(true)
})

test('tunnel - limits the greeting, and the number of streams', async () => {
  let streams = 0
  using long = await tunnels(() => {}, 'x'.repeat(2_031))
  using pair = await tunnels(() => streams++, 'x'.repeat(2_030))
  expect([long.failure?.name, pair.failure]).toEqual(['ProtocolError', undefined])
  const refused = deferred()
  for (let n = 0; n <= 12_000; n++) pair.open('any', { onClose: refused.resolve })
  expect([await refused.promise, streams]).toMatchObject([{ code: 'HUB_BUSY' }, 12_000])
})
