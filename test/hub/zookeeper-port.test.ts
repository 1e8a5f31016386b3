import { spawn } from 'node:child_process'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { CREATOR_ALL_ACL, parseHubUrl } from '@conclave/client'
import type { Endpoint } from '@conclave/core'
import { ErrorCode, getData } from '@conclave/protocol'
import { eventually, RawSession } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { conclave } from './support/command.ts'
import { hubScene } from './support/scene.ts'
import { argumentsIn, serving } from './support/serving.ts'

const LONG_SESSION = { sessionTimeoutMs: 120_000 }

/** Sends a line as `echo WORD | nc -N` does. */
function ask(endpoint: Endpoint, word: string): Promise<string> {
  return text(connect(endpoint).end(`${word}\n`))
}

test("the port shows the hub's znodes, with the rights of the secret", async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url)
  expect(port.stderr).toContain(`ZooKeeper is at 127.0.0.1:${port.endpoint.port}, for this user and root\n`)
  await using direct = await ZooKeeper.connect(scene.url, LONG_SESSION)
  const auth = [{ scheme: 'digest', auth: 'ada:password' }]
  await direct.create('/app')
  await using carried = await ZooKeeper.connect(`${port.address}/app`, { ...LONG_SESSION, auth })

  // Each of these values is larger than the credit of a stream.
  const large = Buffer.alloc(1_000_000, 'large')
  const paths = ['/a', '/b', '/c', '/d']
  await Promise.all(paths.map(path => carried.create(path, large)))
  const read = await Promise.all(
    paths.flatMap(path => [carried.getData(path), direct.getData(`/app${path}`)]),
  )
  expect(read.map(({ data }) => large.equals(data!))).not.toContain(false)

  await carried.create('/private', 'x', { acl: CREATOR_ALL_ACL })
  await expect(direct.getData('/app/private')).rejects.toMatchObject({ code: 'NO_AUTH' })

  await using raw = await RawSession.connect(port.endpoint, { timeoutMs: 120_000, readOnly: true })
  expect(raw.granted.readOnly).toBe(false)
  const { errorCode } = await raw.call(getData, { path: '/conclave-hub', watch: false })
  expect(errorCode).toBe(ErrorCode.noAuth)
  raw.sendBytes(Buffer.from([0, 0x10, 0, 0]))
  await raw.ended
  await eventually(() => port.stderr.includes('frame of 1048576 bytes, the limit (jute.maxbuffer) is'))

  expect([await ask(port.endpoint, 'ruok'), await ask(port.endpoint, 'dump')]).toEqual(['imok', ''])
  expect(await carried.exists('/a')).not.toBeNull()

  await using reading = await serving(await scene.hub.addSecret({ name: 'r', scope: 'read' }), '--read-only')
  await using reader = await ZooKeeper.connect(reading.address, LONG_SESSION)
  expect(await reader.exists('/app/a')).not.toBeNull()
  await expect(reader.delete('/app/a')).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test("the port hides the client addresses of the hub's ensemble, to which Curator would move", async () => {
  await using scene = await hubScene()
  await using operator = await ZooKeeper.connect(
    await scene.hub.addSecret({ name: 'o', scope: 'operate' }),
    LONG_SESSION,
  )
  const config = 'server.1=127.0.0.1:2:3:participant;127.0.0.1:1\nversion=0'
  await operator.setData('/zookeeper/config', config)
  await using port = await serving(scene.url)
  await using zk = await ZooKeeper.connect(port.address, LONG_SESSION)
  await zk.create('/other', config)
  const [hidden, other] = await Promise.all([zk.getData('/zookeeper/config'), zk.getData('/other')])
  expect([String(hidden.data), String(other.data)]).toEqual([
    'server.1=127.0.0.1:2:3:participant\nversion=0',
    config,
  ])
})

test('a session survives a new tunnel, a restart of the hub, and a restart of the command', async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url, '--session-timeout', '2m')
  await using zk = await ZooKeeper.connect(port.address, LONG_SESSION)
  await zk.create('/mine', '', { mode: 'ephemeral' })
  const { sessionId } = zk.session
  let connections = 0
  zk.on('state', ({ state }) => void (state === 'connected' && connections++))
  const expectSurvival = async (before: number) => {
    await eventually(() => connections > before)
    expect((await zk.exists('/mine'))?.ephemeralOwner).toBe(sessionId)
  }

  scene.proxy.cut()
  await expectSurvival(0)

  let before = connections
  await scene.hub.close()
  await eventually(() => port.stderr.includes('The servers cannot be reached'))
  // This client connects only once, so the port must hold it until the hub is back.
  const waiting = RawSession.connect(port.endpoint)
  await scene.start()
  await using held = await waiting
  expect(held.sessionId).not.toBe(0n)
  await expectSurvival(before)

  before = connections
  expect(await port.terminate()).toEqual({ code: 0, signal: null })
  await using _next = await serving(scene.url, '--zookeeper', String(port.endpoint.port))
  await expectSurvival(before)
  await zk.close()
})

test('one process serves ZooKeeper, Consul, Eureka, DNS and Prometheus from a hub', async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url, ...argumentsIn('registry'))
  const consul = `http://${await port.addressOf("Consul's API")}/v1`
  const put = (path: string, body: string) => fetch(`${consul}/${path}`, { method: 'PUT', body })
  expect((await put('agent/service/register', '{"Name": "web", "ID": "web-1", "Port": 3000}')).status).toBe(
    200,
  )
  expect(await (await put('kv/colour', 'blue')).json()).toBe(true)

  await using zk = await ZooKeeper.connect(port.address, LONG_SESSION)
  expect((await zk.getChildren('/services/web')).children).toEqual(['web-1'])
  const get = async (what: string, path: string) =>
    (await fetch(`http://${await port.addressOf(what)}/${path}`)).text()
  expect(await get("Eureka's API", 'eureka/apps/WEB')).toContain('web-1')
  expect(await get('Prometheus', 'targets')).toContain('web-1')
  const resolver = new Resolver({ timeout: 30_000 })
  resolver.setServers([await port.addressOf('DNS')])
  expect(await resolver.resolveSrv('web.service.consul')).toMatchObject([{ port: 3000 }])
})

test('only the owner may use the port, unless it trusts everybody', { tags: ['root'] }, async () => {
  const askAsNobody = ({ port }: Endpoint) => {
    const script = `exec 3<>/dev/tcp/127.0.0.1/${port} && echo ruok >&3 && cat <&3`
    return text(spawn('bash', ['-c', script], { uid: 65_534, cwd: '/', env: {} }).stdout)
  }
  await using scene = await hubScene()
  await using closed = await serving(scene.url)
  expect(await askAsNobody(closed.endpoint)).toBe('')
  await eventually(() =>
    closed.stderr.includes('runs as another user; --zookeeper-trust everybody admits it'),
  )

  await using open = await serving(scene.url, '--zookeeper-trust', 'everybody', '--host', '0.0.0.0')
  expect(open.stderr).toMatch(/^ZooKeeper is at 127\.0\.0\.1:\d+, for every user of this machine$/m)
  expect(await askAsNobody(open.endpoint)).toBe('imok')
})

test('the port refuses more than 1,000 connections, and frees their places', async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url, '--zookeeper-trust', 'everybody')
  const sockets = Array.from({ length: 1_001 }, () => connect(port.endpoint).on('error', () => {}))
  await eventually(() => port.stderr.includes('the port has 1000 connections'))
  for (const socket of sockets) socket.destroy()
  await eventually(async () => (await ask(port.endpoint, 'ruok')) === 'imok')
})

test('each mistake ends the command with one line, which has no secret', async () => {
  await using scene = await hubScene()
  const { secret } = parseHubUrl(scene.url)
  const refusal = async (url: string, ...more: string[]) => {
    const { code, stderr } = await conclave(['services', 'serve', '--zookeeper', '0', ...more], {
      CONCLAVE_CONNECT: url,
    })
    expect(stderr).not.toContain(secret)
    // A busy machine adds what the command is waiting for.
    return `${code} ${stderr.replaceAll(/^Waiting: .*\n/gm, '')}`
  }
  expect(await refusal(scene.proxy.connectString)).toMatch(
    /^2 conclave: --zookeeper needs the URL of a hub.*\n$/,
  )
  expect(await refusal(scene.url.replace('app:', 'other:'))).toMatch(
    /^1 conclave: the hub does not know the name.*revoked\n$/,
  )
  expect(await refusal(scene.url, '--read-only')).toMatch(
    /^2 conclave: .*needs a secret with the scope read.*\n$/,
  )
  expect(await refusal(await scene.hub.addSecret({ name: 'f', scope: 'figures' }))).toMatch(
    /^2 conclave: .*the secret 'f' has the scope figures\n$/,
  )

  const operator = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
  await using port = await serving(scene.url)
  await using session = await RawSession.connect(port.endpoint)
  await conclave(['hub', 'secrets', 'revoke', 'app', '--connect', operator])
  await session.ended
  expect((await port.ended).code).toBe(1)
  expect(port.stderr).toMatch(/^conclave: .*the secret may be revoked\n$/m)
  expect(port.stderr).not.toContain(secret)

  // A proxy that accepts and resets the connection would give one of two messages.
  await Promise.all([scene.hub.close(), scene.proxy.close()])
  expect(await refusal(`${scene.url}&outage=1s`)).toMatch(/^1 conclave: no hub could be reached.*\n$/)
})

test('the hub says once what a ZooKeeper client needs', async () => {
  await using scene = await hubScene()
  await once(connect(scene.hub.endpoint).end('GET /livez HTTP/1.0\r\n\r\n').resume(), 'close')
  const hints = () =>
    scene.log.filter(({ message }) => String(message).includes('services serve --zookeeper'))
  expect(hints()).toEqual([])
  const handshake = Buffer.alloc(49)
  handshake.writeInt32BE(45)
  for (let client = 0; client < 2; client++) await text(connect(scene.hub.endpoint).end(handshake))
  expect(hints()).toMatchObject([{ level: 'warn' }])
})

test("a client with only the address of a hub hears that it needs the hub's URL", async () => {
  await using scene = await hubScene()
  const connecting = ZooKeeper.connect(`127.0.0.1:${scene.hub.endpoint.port}`, { establishTimeoutMs: 2_000 })
  await expect(connecting).rejects.toThrow('for a hub, use its URL')
})

test('a client that is ahead of a restored hub hears that its session has expired', async () => {
  await using scene = await hubScene()
  await using port = await serving(scene.url)
  await using raw = await RawSession.connect(port.endpoint, { sessionId: 7n, lastZxidSeen: 1_000_000n })
  expect(raw.granted.timeoutMs).toBe(0)
  await eventually(() => port.stderr.includes('the hub has older data than the client has seen'))
})
