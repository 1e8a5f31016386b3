// Sends raw requests through the shipped HAProxy rules, because `fetch` and curl would normalize the paths.
// @module-tag haproxy
// @module-tag frameworks

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { runInNewContext } from 'node:vm'
import { eventually, temporaryFolder, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { program } from '../support/programs.ts'

const rulesOf = (file: string): string =>
  readText(file)
    .match(/http-request (deny|set-uri) .*/g)!
    .join('\n')
const RULES = rulesOf('docs/guides/three-machines.md')

type RawRequest = readonly [target: string, host?: string]

const DOTS = ['..', '%2e%2e', '%2E%2E', '.%2e', '%2E.', '%252e%252e', '..;', '.\t.', '.\r.', '%c0%ae%c0%ae']
const SLASHES = ['/', '\\', '%2f', '%5C', '//', '/./']
const PREFIXES = ['/search/', '/version/', '/version\\', '/search/%zz/../', 'http://shop/search/']
const HOSTS = ['shop/gather/tea?', 'shop\\gather\\tea?', 'shop\\gather\\tea#', 'shop\\gather\\tea', '']
const DETOURS: readonly RawRequest[] = [
  ['/gather/tea'],
  ['/gather/tea?/search/'],
  ['//search/gather/tea'],
  ['*\\..\\gather\\tea?/search/tea'],
  ['http:///search/gather/tea', ''],
  ['http:///search/gather/tea'],
  ...PREFIXES.flatMap(prefix =>
    DOTS.flatMap(dots => SLASHES.map((slash): RawRequest => [`${prefix}${dots}${slash}gather/tea`])),
  ),
  ...HOSTS.flatMap((host): RawRequest[] => [
    ['/search/tea', host],
    ['/search/gather/tea', host],
    [`http://${host}/search/tea`, host],
  ]),
]
const PUBLIC = [
  '/search/tea',
  '/search/node.js',
  '/search/green%20tea',
  '/search/a%2Fb',
  '/search/tea?from=..',
  '/version?full',
]

/** Each router answers with the name of the route that it has chosen. */
const ROUTERS: Readonly<Record<string, () => RequestListener>> = {
  Hono() {
    const require = createRequire(join(root, '.cache/programs/frameworks/'))
    const app = new (require('hono').Hono)()
    app.all('/:route/*', context => context.text(`route ${context.req.param('route')}.`))
    return require('@hono/node-server').getRequestListener(app.fetch, { overrideGlobalObjects: false })
  },
  'examples/counters'() {
    const [routing] = /const \[, route, key\] = .*/.exec(readText('examples/counters/app.js'))!
    const routeOf = runInNewContext(`url => { try { ${routing}; return route } catch {} }`, { URL })
    return ({ url }, response) => response.end(`route ${routeOf(url)}.`)
  },
}

for (const [name, router] of Object.entries(ROUTERS))
  test(`private routes - no request passes the balancer to an internal route of ${name}`, async () => {
    await using folder = temporaryFolder()
    const [replica, balancer, config] = ['replica', 'balancer', 'config'].map(file => join(folder.path, file))
    await using server = createServer(router()).listen(replica)
    await once(server, 'listening')
    writeFileSync(
      config!,
      `global\nmaxconn 100\nlisten shop\nmode http\nbind ${balancer}\n${RULES}\nserver replica ${replica}\n`,
    )
    const haproxy = new TestProcess(program('haproxy'), ['-db', '-f', config!])
    onTestFinished(async () => void (await haproxy.terminate()))
    await eventually(() => send(balancer!, ['/version']))

    for (const path of PUBLIC) expect(await send(balancer!, [path]), path).toMatch(/route (search|version)\./)
    expect(await leaksOf(replica!)).toContainEqual(['/search/../gather/tea'])
    expect(await leaksOf(balancer!)).toEqual([])
  })

test("private routes - the service's Compose file has the rules of the guide", () => {
  expect(rulesOf('deploy/service/compose.yaml')).toBe(RULES)
})

async function leaksOf(socket: string): Promise<RawRequest[]> {
  const leaks: RawRequest[] = []
  for (const request of DETOURS)
    if ((await send(socket, request)).includes('route gather.')) leaks.push(request)
  return leaks
}

function send(path: string, [target, host = 'shop']: RawRequest): Promise<string> {
  const socket = connect(path)
  socket.write(`POST ${target} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`)
  return text(socket)
}
