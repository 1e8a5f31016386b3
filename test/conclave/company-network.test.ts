// @module-tag current-zookeeper

// Only a proxy reaches the mirror, and the mirror's certificate has a private authority.

import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { connect, type AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream'
import { TemporaryFolder, testCertificates, TestProcess } from '@conclave/testing'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { currentZooKeeper } from '../../scripts/zookeeper.mjs'
import { CONCLAVE } from '../cluster/support/hosts.ts'

const { authority, stranger, elsewhere } = testCertificates()
const portOf = (server: Server): number => (server.address() as AddressInfo).port
const proxyUrl = (password = 'p%40ss'): string => `http://ada:${password}@127.0.0.1:${portOf(proxy)}`
const LOGIN = `Basic ${btoa('ada:p@ss')}`
const paths: string[] = []

const mirror = createSecureServer(elsewhere, ({ url = '' }, response) => {
  paths.push(url)
  if (url.startsWith('/moved/')) response.writeHead(302, { location: url.replace('moved', 'maven2') }).end()
  else response.end(readFileSync(join(currentZooKeeper, 'lib', basename(url))))
})

const proxy = createServer(({ headers }, response) => {
  if (headers['proxy-authorization'] === LOGIN) response.writeHead(403).end()
  else response.writeHead(407).end()
}).on('connect', ({ url = '', headers }, client) => {
  client.on('error', () => {})
  if (headers['proxy-authorization'] !== LOGIN) return void client.end('HTTP/1.1 407 Who\r\n\r\n')
  if (url.startsWith('forbidden')) return void client.end('HTTP/1.1 403 No\r\n\r\n')
  client.write('HTTP/1.1 200 OK\r\n\r\n')
  pipeline(client, connect(portOf(mirror), '127.0.0.1'), client, () => {})
})

let folder: TemporaryFolder
const write = (name: string, text: string): string => {
  writeFileSync(join(folder.path, name), text, { mode: 0o755 })
  return join(folder.path, name)
}

beforeAll(() => Promise.all([mirror, proxy].map(server => once(server.listen(0, '127.0.0.1'), 'listening'))))
afterAll(() => [mirror, proxy].forEach(server => server.close()))
beforeEach(() => {
  folder = new TemporaryFolder()
  mkdirSync(join(folder.path, 'bin'))
})
afterEach(() => folder.remove())

/** The command sees no program and no setting of this machine. */
async function conclave(args: string, variables: Record<string, string>) {
  const env = {
    HOME: folder.path,
    PREFIX: folder.path,
    PATH: join(folder.path, 'bin'),
    MVNW_REPOURL: 'https://elsewhere.example/moved/',
    ...variables,
  }
  const assignments = Object.entries(env).map(entry => entry.join('='))
  const command = ['-i', ...assignments, ...CONCLAVE, ...args.split(' ')]
  const program = new TestProcess('env', command, { cwd: folder.path })
  return { ...(await program.ended), stderr: program.stderr }
}

const SUCCESS = { code: 0, stderr: expect.stringContaining('its checksums match') }

test('company network - the variables suffice, and no Maven waits for a direct connection', async () => {
  write('bin/mvn', '#!/bin/sh\nexit 1')
  const variables = { HTTPS_PROXY: proxyUrl(), NODE_EXTRA_CA_CERTS: write('ca.pem', authority.cert) }
  const end = await conclave('ensemble install', {
    ...variables,
    npm_config_cafile: write('other.pem', stranger.cert),
  })
  expect(end).toMatchObject(SUCCESS)
  expect(end.stderr).not.toContain('with Maven')
  expect(paths).toContain('/maven2/org/apache/zookeeper/zookeeper/3.9.6/zookeeper-3.9.6.jar')
})

test("company network - npm's settings suffice", async () => {
  write('.npmrc', `https-proxy=${proxyUrl()}\ncafile=${write('ca.pem', authority.cert)}`)
  expect(await conclave('ensemble install', {})).toMatchObject(SUCCESS)
})

test("company network - Maven names its mirror, and npm's settings reach it", async () => {
  mkdirSync(join(folder.path, '.m2'))
  const mirror = '<id>own</id><mirrorOf>*</mirrorOf><url>https://elsewhere.example/maven2/</url>'
  write('.m2/settings.xml', `<settings><mirrors><mirror>${mirror}</mirror></mirrors></settings>`)
  write('bin/mvn', `#!/bin/sh\nexport PATH='${process.env.PATH}'\nexec mvn --offline "$@"`)
  write('.npmrc', `https-proxy=${proxyUrl()}\ncafile=${write('ca.pem', authority.cert)}`)
  const end = await conclave('ensemble install', {
    MVNW_REPOURL: '',
    MAVEN_OPTS: `-Duser.home=${folder.path}`,
  })
  expect(end).toMatchObject(SUCCESS)
  expect(end.stderr).toContain('from https://elsewhere.example/maven2')
})

test('company network - without Maven and a mirror, the error names both', async () => {
  expect(await conclave('ensemble install', { MVNW_REPOURL: '' })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/set MVNW_REPOURL[^]*Maven is missing/),
  })
})

test('company network - without a mirror, Maven fetches the jars', async () => {
  write('bin/mvn', `#!/bin/sh\n/bin/cp -r '${currentZooKeeper}/lib' .`)
  expect(await conclave('ensemble install', { MVNW_REPOURL: '' })).toMatchObject(SUCCESS)
})

test.for([
  ['https://elsewhere.example', proxyUrl, 'the certificate of elsewhere.example is not trusted'],
  [
    'https://forbidden.example',
    proxyUrl,
    'of HTTPS_PROXY opens no connection to forbidden.example (status 403)',
  ],
  ['http://forbidden.example', proxyUrl, 'answers with status 403, through the proxy'],
  ['https://elsewhere.example', () => proxyUrl('hunter2'), 'does not accept the user and the password'],
  ['http://elsewhere.example', () => proxyUrl('hunter2'), 'does not accept the user and the password'],
  [
    'https://elsewhere.example',
    () => 'ada:hunter2@127.0.0.1:1',
    'the connection to the proxy 127.0.0.1:1 of HTTPS_PROXY has failed',
  ],
] as const)(
  'company network - a download from %s names the failed step, case %#',
  async ([host, proxyOf, step]) => {
    const { code, stderr } = await conclave(`ensemble install --from ${host}/zk.tar.gz`, {
      HTTPS_PROXY: proxyOf(),
    })
    expect([code, stderr]).toEqual([2, expect.stringContaining(step)])
    expect(stderr).not.toMatch(/hunter2|p%40ss|--from|\n./)
  },
)

test("company network - apt gets npm's proxy, and its failure is told", async () => {
  write('.npmrc', 'proxy=http://127.0.0.1:1')
  for (const name of ['sh', 'dirname', 'mkdir', 'mktemp', 'realpath', 'chmod', 'rm', 'dpkg-deb'])
    symlinkSync(`/bin/${name}`, join(folder.path, 'bin', name))
  write(
    'bin/apt-get',
    '#!/bin/sh\necho "W: Failed to fetch through $http_proxy\nE: No such package" >&2; exit 100',
  )
  const { stderr } = await conclave('ensemble up', {})
  expect(stderr).toContain('could not be unpacked: Failed to fetch through http://127.0.0.1:1/')
})
