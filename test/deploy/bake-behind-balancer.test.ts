// Bakes releases that send no 5xx, behind the HAProxy configuration of docs/guides/three-machines.md on the loopback address.
// @module-tag haproxy

import { eventually, freePort, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { useLinkedHosts } from '../cluster/agent/linked-hosts.ts'
import { program } from '../support/programs.ts'
import { blockOf } from './support/guides.ts'

const openHosts = useLinkedHosts()

const DEFAULTS =
  'global\nmaxconn 400\ndefaults\nmode http\ntimeout connect 5s\ntimeout client 50s\ntimeout server 50s\n'
const ROUTES = ['/search/a', '/search/b']
const REQUEST_INTERVAL_MS = 25
const PATIENCE = { timeoutMs: 120_000 }

/** `delay` is an expression of `url`, in milliseconds. */
const app = (delay: string): string =>
  `require('http').createServer(({ url }, response) => setTimeout(() => response.end(), url === '/version' ? 0 : ${delay}))
    .listen(process.env.PORT, '127.0.0.1')`

/** Users do not wait for each other, so each request starts on time. Returns the statuses, which keep growing. */
function sendRequests(port: number): readonly number[] {
  const statuses: number[] = []
  const over = new AbortController()
  let sent = 0
  const send = async (): Promise<void> => {
    const signal = AbortSignal.any([over.signal])
    const response = await fetch(`http://127.0.0.1:${port}${ROUTES[sent++ % ROUTES.length]}`, { signal })
    await response.arrayBuffer()
    statuses.push(response.status)
  }
  const timer = setInterval(() => void send().catch(() => statuses.push(0)), REQUEST_INTERVAL_MS)
  onTestFinished(() => {
    clearInterval(timer)
    over.abort()
  })
  return statuses
}

test.each([
  ['is ten times slower, and fills the port', '500', '--max-pending 4', false],
  ['hangs on one route', "url === '/search/a' ? 50 : 1e9", '--drain-timeout 2s', true],
])('bake - rolls back a release that %s', { timeout: 300_000 }, async (_, delay, flags, namesFlag) => {
  const { up, link, restart, untilUp, copies, write, path } = await openHosts({
    'v1/app.cjs': app('50'),
    'v2/app.cjs': app(delay),
  })
  const [port, front] = [await freePort(), await freePort()]
  up(`-n 2 --listen ${port} --check http://127.0.0.1:$PORT/version ${flags} -- node app.cjs`)
  await untilUp(2)
  const guide = blockOf('three-machines', 'listen shop')
    .replace(/bind :80\n.*v6only/, `bind 127.0.0.1:${front}`)
    .replaceAll(/host-\d:3000/g, `127.0.0.1:${port}`)
  write('haproxy.cfg', `${DEFAULTS}${guide}\n`)
  const haproxy = new TestProcess(program('haproxy'), ['-db', '-f', path('haproxy.cfg')])
  onTestFinished(async () => void (await haproxy.terminate()))
  await eventually(async () => (await fetch(`http://127.0.0.1:${front}/version`)).ok)
  const statuses = sendRequests(front)
  const untilSuccesses = (count: number) => {
    const from = statuses.length
    return eventually(() => statuses.slice(from).filter(status => status === 200).length >= count, PATIENCE)
  }
  await untilSuccesses(200)

  link('v2')
  const { code, text } = await restart('--bake 2m')
  expect([code, text, text.includes('--allow-long-polls')]).toEqual([
    1,
    expect.stringMatching(/fails more often: .* of the requests have failed.* Now 2 replicas run v1/),
    namesFlag,
  ])
  expect((await copies()).map(({ release }) => release?.folder)).toEqual(['v1', 'v1'])
  await untilSuccesses(100)
})
