import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { formatHubUrl, HubDialer, type TunnelStream } from '@conclave/client'
import {
  CONCLAVE_VERSION,
  deferred,
  messageOf,
  nodeClock,
  preferredGroups,
  realClock,
  type Endpoint,
} from '@conclave/core'
import { eventually, FaultProxy, VirtualClock } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TICK_MS } from '../../client/src/hub/liveness.ts'
import { refuseOldHub } from '../../cluster/src/hub/application/ask-hub-health.ts'
import { addSecret, newAccess, pinsOf } from '../src/access/access-record.ts'
import { newSecret } from '../src/access/secrets.ts'
import { MAX_CLIENT_HELLO_BYTES, MAX_STRANGERS, openPort } from '../src/port/hub-port.ts'
import { Intake, RUSH_CLIENTS, RUSH_JOBS, RUSH_MS } from '../src/port/intake.ts'
import { MAX_QUEUED_BYTES, Tunnels } from '../src/port/tunnels.ts'

/** A dialer uses the clocks of the process. They follow the returned clock until the test ends. */
function stopDialersClock(): VirtualClock {
  const clock = new VirtualClock()
  const spies = [
    vi.spyOn(realClock, 'setTimer').mockImplementation(clock.setTimer.bind(clock)),
    vi.spyOn(nodeClock, 'wallMs').mockImplementation(() => clock.wallMs()),
  ]
  onTestFinished(() => spies.forEach(spy => spy.mockRestore()))
  return clock
}

/** The real port on loopback. Its clock stands still. */
async function portScene({ isStarting = false } = {}) {
  const [clock, secret] = [new VirtualClock(), newSecret()]
  const access = addSecret(newAccess(), { name: 'app', scope: 'work' }, secret)
  const log: object[] = []
  const streams: TunnelStream[] = []
  const tunnels = new Tunnels({
    clock,
    logger: { log: (level, message, fields) => void (level === 'warn' && log.push({ message, ...fields })) },
    hasPeers: false,
    health: () => ({ state: 'serving', whyFull: undefined }),
    onStream: (_service, stream) => streams.push(stream),
  })
  tunnels.setAccess(access)
  const intake = new Intake(clock)
  if (!isStarting) intake.open()
  const listener = await openPort({ host: '127.0.0.1', port: 0 }, clock, {
    intake,
    isReady: () => !isStarting,
    onTls: tunnels.accept.bind(tunnels),
  })
  const { endpoint } = listener
  const urlOf = (at: Endpoint) => formatHubUrl({ endpoints: [at], name: 'app', secret, pins: pinsOf(access) })
  return {
    clock,
    log,
    streams,
    intake,
    endpoint,
    dialer: () => new HubDialer(urlOf(endpoint)),
    plain: () => stranger(connect(endpoint), 'connect'),
    secure: () => stranger(connectTls({ ...endpoint, ca: [], rejectUnauthorized: false }), 'secureConnect'),
    /** An application with one stream, which it does not read. */
    async application() {
      const [own, closed] = [new HubDialer(urlOf(endpoint)).open('any'), deferred()]
      own.pause()
      own.start({ onData: () => {}, onClose: () => closed.resolve() })
      const stream = await eventually(() => streams.pop())
      const application = { stream, isOpen: true, closed: closed.promise }
      stream.start({ onData: () => {}, onClose: () => (application.isOpen = false) })
      return application
    },
    /** An application behind its own proxy. Its clock stands still, and it opens its stream again whenever the stream ends. */
    async persistent({ hasLease }: { hasLease: boolean }) {
      const [proxy, clock] = [await FaultProxy.start(endpoint), stopDialersClock()]
      const dialer = Object.assign(new HubDialer(urlOf(proxy.endpoint)), { hasLease })
      const state = { connects: 0, ends: 0, isOver: false }
      const open = () => {
        const stream = dialer.open('any')
        stream.start({
          onConnect: () => state.connects++,
          onData: () => {},
          onClose: () => void (state.ends++, state.isOver || (current = open())),
        })
        return stream
      }
      let current = open()
      await eventually(() => state.connects === 1)
      const close = () => ((state.isOver = true), current.destroy(), proxy.close())
      /** Holds all bytes, and advances the clock until the application has sent a ping. */
      const loseHub = async () => {
        proxy.hold()
        // The first tick still finds the hub's greeting.
        await clock.advance(TICK_MS)
        current.write(Buffer.of(1))
        await clock.advance(TICK_MS)
      }
      return { proxy, clock, state, loseHub, [Symbol.asyncDispose]: close }
    },
    [Symbol.asyncDispose]: () => (tunnels.close(), listener.close()),
  }
}

/** `received` resolves at the end of the connection. */
async function stranger(socket: Socket, event: string) {
  let text = ''
  socket.on('error', () => {}).on('data', bytes => (text += bytes))
  const received = new Promise<string>(resolve => socket.on('close', () => resolve(text)))
  await once(socket, event)
  return { received, send: (bytes: string | Uint8Array) => (socket.write(bytes), received) }
}

function frame(type: number, payload: string): Buffer {
  const bytes = Buffer.from(`\0\0\0\0${String.fromCharCode(type)}\0\0\0\0${payload}`)
  bytes.writeUInt32BE(bytes.length - 4)
  return bytes
}

const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: hub\r\n\r\n`

test("hub's port - a client without a secret gets a refusal at most", async () => {
  await using scene = await portScene()
  const answerTo = async (...frames: Buffer[]) => (await scene.secure()).send(Buffer.concat(frames))
  const [open, ping] = [frame(1, 'zookeeper'), frame(5, '')]
  const refusal = await answerTo(frame(0, '{"name":"app","secret":"wrong","versions":[1]}'), open, ping)
  expect(JSON.parse(refusal.slice(9))).toEqual({ refusal: expect.objectContaining({ code: 'AUTH_FAILED' }) })
  for (const hello of ['{"name":"app"}', 'null', '{'.repeat(2_043)])
    expect(await answerTo(frame(0, hello))).toBe(refusal)
  for (const first of [open, ping, frame(0, '{'.repeat(2_044))]) expect(await answerTo(first)).toBe('')
  expect(await (await scene.plain()).send(get('/api/v1/metrics'))).toMatch(/^HTTP\/1.1 404/)
  expect(await (await scene.plain()).send('dump\n')).toMatch(/^HTTP\/1.1 400/)
  await (await scene.plain()).send('\x16 is no handshake')
  expect(scene.streams).toEqual([])
})

test.for([
  ['HUB_VERSION', /^the hub runs Conclave 0.9.0 or older, .* upgrade to 0.10.0 first/],
  ['FORBIDDEN', /^accepted$/],
] as const)(
  "hub's port - an application judges a hub that names no release, and answers health with %s",
  async ([code, verdict]) => {
    await using scene = await portScene()
    const dialer = scene.dialer()
    const judging = refuseOldHub(dialer, new AbortController().signal).then(() => 'accepted', messageOf)
    const stream = await eventually(() => scene.streams.pop())
    stream.destroy({ code, message: 'no' })
    expect(await judging).toMatch(verdict)
    expect(dialer.hubRelease).toBe(CONCLAVE_VERSION)
  },
)

test("hub's port - a client without a secret stays for ten seconds", async () => {
  await using scene = await portScene()
  const [prober, silent, halfHttp, halfTls] = await Promise.all([
    scene.plain(),
    scene.plain(),
    scene.plain(),
    scene.plain(),
  ])
  const ends = [
    silent.received,
    halfHttp.send('GET /'),
    halfTls.send('\x16'),
    (await scene.secure()).send('\0'),
  ]
  const application = await scene.application()
  await scene.clock.advance(9_999)
  expect(await prober.send(get('/'))).toMatch(/^HTTP\/1.1 200/)
  await scene.clock.advance(1)
  expect(await Promise.all(ends)).toEqual(['', '', '', ''])
  expect(application.isOpen).toBe(true)
})

test("hub's port - idle clients lock no application out", { tags: ['ci'] }, async () => {
  await using scene = await portScene()
  const earlier = await scene.application()
  const [oldest, second] = [await scene.secure(), await scene.plain()]
  for (let count = 2; count <= MAX_STRANGERS; count++) await scene.plain()
  await oldest.received
  expect(await second.send(get('/'))).toMatch(/^HTTP\/1.1 200/)
  await scene.plain()
  expect([earlier.isOpen, (await scene.application()).isOpen]).toEqual([true, true])
})

test("hub's port - only the slowest reader goes when all together cost too much, and the log names it", async () => {
  await using scene = await portScene()
  const [slow, slowest] = [await scene.application(), await scene.application()]
  const megabyte = Buffer.alloc(2 ** 20)
  for (let count = 0; count < MAX_QUEUED_BYTES / megabyte.length - 1; count++)
    (count % 3 === 0 ? slow : slowest).stream.write(megabyte)
  await scene.clock.advance(500)
  expect([slow.isOpen, slowest.isOpen]).toEqual([true, true])
  slow.stream.write(Buffer.concat([megabyte, megabyte]))
  await scene.clock.advance(500)
  await slowest.closed
  expect(slow.isOpen).toBe(true)
  expect(scene.log).toMatchObject([
    { message: 'an application reads too slowly, so its connection ends', name: 'app' },
  ])
})

test('port - spends no handshake on a client that has given up in the backlog', async () => {
  const greetings: string[] = []
  const intake = new Intake(new VirtualClock())
  intake.open()
  const listener = await openPort({ host: '127.0.0.1', port: 0 }, new VirtualClock(), {
    intake,
    isReady: () => true,
    onTls: socket => void greetings.push(String(socket.read()).slice(1)),
  })
  // This process accepts nothing until the other has ended.
  const leave = `net.connect(${listener.endpoint.port}, '127.0.0.1').end('\\x16gone', () => process.exit())`
  execFileSync(process.execPath, ['-e', leave])
  const patient = connect(listener.endpoint).on('error', () => {})
  patient.write('\x16waiting')
  await eventually(() => greetings.includes('waiting'))
  await listener.close()
  expect(greetings).toEqual(['waiting'])
})

test("hub's port - a producer waits for its one connection to a silent hub", async () => {
  await using scene = await portScene()
  await using producer = await scene.persistent({ hasLease: false })
  const { clock, proxy, state } = producer
  await producer.loseHub()
  // The producer gives up its tunnel 5 s after the ping, and a new connection after 10 s.
  await clock.advance(4_999)
  expect([state.ends, proxy.accepted]).toEqual([0, 1])
  await clock.advance(1)
  await eventually(() => state.ends === 1 && proxy.accepted > 1)
  await clock.advance(9_999)
  proxy.heal()
  await eventually(() => state.connects === 2)
  expect([state.ends, proxy.accepted]).toEqual([1, 2])
})

test("hub's port - a worker dials a silent hub side by side, and keeps its tunnel meanwhile", async () => {
  await using scene = await portScene()
  await using worker = await scene.persistent({ hasLease: true })
  const { clock, proxy, state } = worker
  await worker.loseHub()
  // The first attempt comes 1 s after the ping. The pauses between attempts grow by a quarter.
  for (const [attempt, pauseMs] of [1_000, 750, 938].entries()) {
    await clock.advance(pauseMs)
    await eventually(() => proxy.accepted === attempt + 2)
  }
  expect(state.ends).toBe(0)
})

test("hub's port - clients wait for the start, while probes get their answers", async () => {
  await using scene = await portScene({ isStarting: true })
  let isAdmitted = false
  const admitted = scene.application().then(() => (isAdmitted = true))
  expect(await (await scene.plain()).send(get('/readyz'))).toMatch(/^HTTP\/1.1 503/)
  expect(await (await scene.plain()).send(Buffer.alloc(MAX_CLIENT_HELLO_BYTES + 1, 0x16))).toBe('')
  expect(isAdmitted).toBe(false)
  scene.intake.open()
  await admitted
})

test("hub's port - a client belongs to a rush until it sends a request", async () => {
  await using scene = await portScene()
  const isThrottled = () => {
    let ran = 0
    for (let count = 0; count <= RUSH_JOBS; count++) scene.intake.defer(() => ran++)
    return ran <= RUSH_JOBS
  }
  for (let count = 0; count < RUSH_CLIENTS; count++) await scene.secure()
  await scene.application()
  await scene.clock.advance(RUSH_MS)
  expect(isThrottled()).toBe(false)
  await scene.secure()
  await scene.clock.advance(RUSH_MS)
  expect(isThrottled()).toBe(true)
})

test.for([
  [preferredGroups().ecdhCurve, /^X25519/],
  ['P-256', /prime256v1/],
  ['P-384', /secp384r1/],
] as const)("hub's port - agrees on a key with a client that offers %s", async ([ecdhCurve, chosen]) => {
  await using scene = await portScene()
  const socket = connectTls({ ...scene.endpoint, ca: [], rejectUnauthorized: false, ecdhCurve })
  await once(socket, 'secureConnect')
  // Node.js may not name a hybrid group.
  const { name = 'X25519MLKEM768' } = socket.getEphemeralKeyInfo() as { name?: string }
  socket.destroy()
  expect(name).toMatch(chosen)
})
