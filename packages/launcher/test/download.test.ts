import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { download } from '../src/download/download.ts'
import { explainDownload, SILENT } from '../src/download/explain-download.ts'
import { readNpmSettings } from '../src/download/npm-settings.ts'
import { proxyFor, proxyVariables } from '../src/download/proxy.ts'

type Settings = Record<string, string>

const { signal } = new AbortController()
const HTTPS_PROXY = 'http://variable:1'

test.for<[string, Settings, Settings, string?]>([
  ['https://a.example', {}, {}],
  ['https://a.example', {}, { HTTP_PROXY: HTTPS_PROXY }],
  ['http://a.example', {}, { http_proxy: 'bare:1' }, 'bare:1'],
  ['http://a.example', {}, { HTTPS_PROXY, HTTP_PROXY: 'other:1' }, 'variable:1'],
  ['https://a.example', { proxy: 'http://plain:1' }, { HTTPS_PROXY }, 'plain:1'],
  ['https://a.example', { proxy: 'http://plain:1', 'https-proxy': 'http://secure:1' }, {}, 'secure:1'],
  ['https://b.a.example', {}, { HTTPS_PROXY, NO_PROXY: 'other, A.example' }],
  ['https://b.a.example', { noproxy: '*.a.example' }, { HTTPS_PROXY }],
  ['https://ba.example', {}, { HTTPS_PROXY, no_proxy: 'a.example,.a.example' }, 'variable:1'],
  ['https://a.example:8443', {}, { HTTPS_PROXY, NO_PROXY: 'a.example:8443' }],
  ['https://a.example', {}, { HTTPS_PROXY, NO_PROXY: '*' }],
  ['https://[::1]', {}, { HTTPS_PROXY }],
])('download - the proxy of %s with %j and %j', ([url, npm, env, proxy]) => {
  expect(proxyFor(new URL(url), npm, env)?.url.host).toBe(proxy)
})

test('download - a wrong proxy is named without its password, and apt keeps its own settings', () => {
  const env = { HTTPS_PROXY: 'socks5://ada:hunter2@proxy' }
  expect(() => proxyFor(new URL('https://a.example'), {}, env)).toThrow(/^HTTPS_PROXY must be (?!.*hunter2)/)
  expect(proxyVariables({}, env)).toEqual({ no_proxy: '' })
})

test("download - npm's variables win over the project, the user and the machine", async () => {
  await using folder = temporaryFolder()
  const files = {
    'prefix/etc/npmrc': 'a=machine\nb=machine\nc=machine\nd=machine\nproxy=http://proxy',
    'home/.npmrc': 'a=user\nb=user\nc=user\nproxy=false\ncafile=~/ca.pem',
    'shop/.npmrc': 'a=project\nb="${WORD}"\nnoproxy[]=x\nnoproxy[]=y',
    'shop/package.json': '{}',
  }
  const path = (name: string): string => join(folder.path, name)
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(path(name)), { recursive: true })
    writeFileSync(path(name), text)
  }
  const env = { HOME: path('home'), PREFIX: path('prefix'), NPM_CONFIG_A: 'variable', WORD: 'project' }
  expect(readNpmSettings(env, path('shop/src'))).toEqual({
    ...{ a: 'variable', b: 'project', c: 'user', d: 'machine' },
    ...{ proxy: '', noproxy: 'x\ny', cafile: path('home/ca.pem') },
  })
})

async function serve(answer: RequestListener): Promise<string> {
  const server = createServer(answer).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test.for<[string, RequestListener, number?]>([
  ['answers with status 500', (_, response) => response.writeHead(500).end()],
  ['redirects more than 20 times', (_, response) => response.writeHead(302, { location: '/again' }).end()],
  [
    'redirects to no HTTP URL',
    (_, response) => response.writeHead(302, { location: 'ftp://localhost' }).end(),
  ],
  ['has failed (ECONNRESET)', request => request.destroy()],
  ['the transfer has broken off', (_, response) => response.write('half', () => response.socket!.end())],
  ['does not answer', () => {}, 20],
])('download - a failure says "%s"', async ([problem, answer, silenceMs]) => {
  await expect(download(await serve(answer), signal, silenceMs)).rejects.toThrow(problem)
})

test('download - an unknown name and a stalled transfer are named', () => {
  const progress = { url: new URL('https://a.example'), proxy: undefined, bytes: 7 }
  expect(explainDownload(progress, { code: 'ENOTFOUND' })).toMatch(
    /^the name of a.example is unknown.*HTTPS_PROXY$/,
  )
  expect(explainDownload({ ...progress, status: 200 }, { code: SILENT })).toContain('stalled after 7 bytes')
})

test('download - a signal ends it', async () => {
  const ending = new AbortController()
  await expect(download(await serve(() => ending.abort(new Error('enough'))), ending.signal)).rejects.toThrow(
    'enough',
  )
})
