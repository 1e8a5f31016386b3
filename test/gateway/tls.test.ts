import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { startGateway } from '@conclave/gateway'
import { serveRegistry } from '@conclave/registry'
import { eventually, testCertificates } from '@conclave/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { TaskCluster } from '../cluster/support/task-cluster.ts'
import { startConclave } from '../support/conclave.ts'
import { headersOf, KeptLog, TOKENS, writeTokens } from './support/tokens.ts'

const { authority, server, elsewhere, client } = testCertificates()

let scene: TaskCluster
beforeAll(async () => void (scene = await TaskCluster.start()))
afterAll(() => scene[Symbol.asyncDispose]())

/** A folder as Kubernetes mounts a Secret: each file is a link through `..data`, which is swapped. */
function mountedSecret(name: string) {
  const folder = scene.path(name)
  let version = 0
  const publish = (cert: string, key: string): void => {
    const data = `..version-${++version}`
    mkdirSync(join(folder, data), { recursive: true })
    writeFileSync(join(folder, data, 'tls.crt'), cert)
    writeFileSync(join(folder, data, 'tls.key'), key)
    symlinkSync(data, join(folder, '..new'))
    renameSync(join(folder, '..new'), join(folder, '..data'))
  }
  publish(server.cert, server.key)
  for (const file of ['tls.crt', 'tls.key']) symlinkSync(join('..data', file), join(folder, file))
  return { publish, tls: { certFile: join(folder, 'tls.crt'), keyFile: join(folder, 'tls.key') } }
}

async function fingerprintAt(port: number): Promise<string> {
  const socket = connect({
    host: '127.0.0.1',
    port,
    ca: authority.cert,
    checkServerIdentity: () => undefined,
  })
  await once(socket, 'secureConnect')
  const { fingerprint256 } = socket.getPeerCertificate()
  socket.destroy()
  return fingerprint256
}

const fingerprintOf = (cert: string): string => new X509Certificate(cert).fingerprint256

function ask(url: string, headers = {}, method = 'GET'): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    get(url, { ca: authority.cert, headers, method, agent: false }, answer => resolve(answer.resume())).on(
      'error',
      reject,
    )
  })
}

test('tls - the gateway and the registry use renewed files, and keep the old ones while the new are unusable', async () => {
  const { publish, tls } = mountedSecret('renewed')
  const logger = new KeptLog()
  const options = { tls, logger, tokensFile: writeTokens(scene.path('tokens.json')) }
  await using gateway = await startGateway(scene.cluster, options)
  await using registry = await serveRegistry(scene.cluster.zk, { ...options, consul: 0, eureka: 0 })
  const ports = [gateway.endpoint, ...Object.values(registry.endpoints)].map(({ port }) => port)
  const expectServed = async (cert: string): Promise<void> =>
    expect(await Promise.all(ports.map(fingerprintAt))).toEqual(ports.map(() => fingerprintOf(cert)))
  const stream = await ask(`${gateway.url}/api/v1/events`, headersOf('ada'))
  const apps = await ask(`https://127.0.0.1:${ports[2]}/eureka/apps`, headersOf('support'))
  expect([stream.statusCode, apps.statusCode]).toEqual([200, 200])
  for (const port of ports)
    await expect(fetch(`http://127.0.0.1:${port}/livez`)).rejects.toThrow('fetch failed')

  for (const [cert, key, reason] of [
    [elsewhere.cert, client.key, 'is not the key'],
    [elsewhere.cert + authority.cert.slice(0, 200), elsewhere.key, 'tls.crt is incomplete'],
  ] as const) {
    publish(cert, key)
    await eventually(
      () => logger.entries.filter(entry => String(entry['reason']).includes(reason)).length === 2,
    )
    await expectServed(server.cert)
  }
  publish(elsewhere.cert + authority.cert, elsewhere.key)
  await eventually(() => logger.withMessage('TLS uses the renewed certificate').length === 2)
  await expectServed(elsewhere.cert)
  await once(stream, 'data')
  stream.destroy()
})

test('tls - the owner is recognized, the cookie is secure, and a silent connection does not delay the end', async () => {
  const gateway = await startGateway(scene.cluster, { tls: mountedSecret('owner').tls })
  const silent = connectTcp(gateway.endpoint).on('error', () => {})
  await once(silent, 'connect')
  expect((await ask(gateway.urlWithToken)).headers['set-cookie']).toEqual([
    expect.stringMatching(/; Secure$/),
  ])
  expect((await ask(`${gateway.url}/api/v1/access`)).statusCode).toBe(gateway.admitsOwner ? 200 : 401)
  await gateway.close()
  silent.destroy()
})

test.each([
  ['', server.key, 'is incomplete'],
  [`${server.cert}-----BEG`, server.key, 'is incomplete'],
  [server.cert, server.key.slice(0, -20), 'is incomplete'],
  [server.key, server.cert, 'has no certificate'],
  [server.cert, server.cert, 'has no private key'],
  [server.cert, client.key, 'is not the key'],
])('tls - unusable files end the start: case %#', async (cert, key, message) => {
  const tls = { certFile: scene.path('cert.pem'), keyFile: scene.path('key.pem') }
  writeFileSync(tls.certFile, cert)
  writeFileSync(tls.keyFile, key)
  await expect(startGateway(scene.cluster, { tls })).rejects.toThrow(message)
})

test('tls - one file from Windows may have both parts, but a weak token is refused', async () => {
  const path = scene.path('both.pem')
  writeFileSync(path, `\uFEFF${server.key}\n# a comment\n${server.cert}`.replaceAll('\n', '\r\n'), 'utf16le')
  const tls = { certFile: path, keyFile: path }
  await using gateway = await startGateway(scene.cluster, { tls, tokens: { write: TOKENS.ada.token } })
  expect(await fingerprintAt(gateway.endpoint.port)).toBe(fingerprintOf(server.cert))
  await expect(startGateway(scene.cluster, { tls, tokens: { write: 'abc' } })).rejects.toThrow('is weak')
})

test.each([
  { words: ['dashboard'], path: '/api/v1/fleet/target' },
  { words: ['services', 'serve', '--consul', '0'], path: '/v1/kv/a' },
])(
  'tls - conclave $words.0 serves it, admits the tokens of a file, and prints audit lines',
  async ({ words, path }) => {
    const { certFile, keyFile } = mountedSecret(words[0]!).tls
    const files = [
      '--tokens',
      writeTokens(scene.path('tokens.json')),
      '--tls-cert',
      certFile,
      '--tls-key',
      keyFile,
    ]
    const command = startConclave([...words, ...files, '--connect', scene.connect])
    onTestFinished(async () => void (await command.kill()))
    const url = await eventually(() => /is at (https:\/\/[\d.:]+).*\n/.exec(command.stderr)?.[1])
    expect((await ask(`${url}${path}`, headersOf('support'), 'DELETE')).statusCode).toBe(403)
    await eventually(() =>
      command.stderr.includes(`support DELETE ${path} [status 403, address 127.0.0.1]\n`),
    )
    expect(command.stderr).not.toContain('token')
  },
)
