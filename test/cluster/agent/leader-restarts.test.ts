// Restarts of a leader under traffic. Either version may exit when the lead moves.

import { eventually, freePort } from '@conclave/testing'
import { expect } from 'vitest'
import { type Stage, test } from '../../support/stage.ts'

const shop = (work: string, registration: object): string => `
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
let isStopping = false
process.on('SIGTERM', () => (isStopping = true))
const pause = () => new Promise(resolve => setTimeout(resolve, 100))
const server = createServer(async ({ method, url }, response) => {
  if (url === '/events') return response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\\n\\n')
  try {
    if (url.startsWith('/forward/')) response.statusCode = (await shop.fetchLeader(url.slice(8), { method })).status
    else await (url === '/admitted' ? shop.asLeader(pause) : pause())
  } catch (error) {
    response.writeHead(error.statusCode ?? 500, error.headers)
  }
  response.end()
}).listen(process.env.PORT, '127.0.0.1')
const shop = (await connectCluster({ closeOnSignal: true })).service('shop')
await shop.register(server, ${JSON.stringify(registration)})
await shop.lead(async ({ signal }) => { ${work} })`

const EXITS_AFTER_TERM = "await once(signal, 'abort'); if (!isStopping) process.exit(1)"

/** Resolves to the exit code of the restart, and the statuses that the stable port has answered meanwhile. */
async function restart(
  stage: Stage,
  replicas: number,
  method: string,
  [old, next]: readonly [string, string],
  { path = '/', flags = '' } = {},
) {
  await stage.server()
  const [cluster, port] = [await stage.connect(), await freePort()]
  // Without a notice period, a replica closes its idle connections while another replica may be writing a request.
  const registration = path.startsWith('/forward/') ? {} : { noticeMs: 0 }
  stage.write('app.js', shop(old, registration))
  stage.conclave(`up -n ${replicas} --listen ${port} ${flags}-- node app.js`)
  await eventually(async () => {
    const [{ nodes, copies }] = (await cluster.status()).agents
    return nodes.length === replicas && copies.some(({ leads }) => leads)
  })
  stage.write('app.js', shop(next, registration))
  const stream = await fetch(`http://127.0.0.1:${port}/events`)
  const [command, statuses] = [stage.conclave('restart'), new Set()]
  // A failed release must leave the old replica's streams open.
  void Promise.allSettled([stream.text()]).then(
    () => replicas === 1 && old !== next && statuses.add('stream closed'),
  )
  const send = async (): Promise<void> => {
    while (command.isRunning) {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { method })
      statuses.add(response.status)
      await response.text()
    }
  }
  await Promise.all([1, 2, 3, 4].map(send))
  return [(await command.ended).code, ...statuses]
}

for (const replicas of [1, 2])
  test(`restart - replaces a leader that exits after its term, with -n ${replicas}`, async ({ stage }) => {
    expect(await restart(stage, replicas, 'POST', [EXITS_AFTER_TERM, EXITS_AFTER_TERM])).toEqual([0, 200])
  })

for (const [replicas, method] of [
  [1, 'GET'],
  [2, 'POST'],
] as const)
  test(`restart - fails no ${method} if the new version exits as leader, with -n ${replicas}`, async ({
    stage,
  }) => {
    expect(await restart(stage, replicas, method, ['', 'process.exit(1)'])).toEqual([1, 200])
  })

test('restart - forwards to a leader that exits after its term', async ({ stage }) => {
  const works = [EXITS_AFTER_TERM, EXITS_AFTER_TERM] as const
  expect(await restart(stage, 2, 'POST', works, { path: '/forward/admitted' })).toEqual([0, 200])
})

test.for([
  ['off', [EXITS_AFTER_TERM, EXITS_AFTER_TERM], '/forward/plain', 0],
  ['serve', ['', 'process.exit(1)'], '/', 1],
] as const)(
  '--leader-trial %s fails no POST of a single replica',
  async ([mode, works, path, code], { stage }) => {
    expect(await restart(stage, 1, 'POST', works, { path, flags: `--leader-trial ${mode} ` })).toEqual([
      code,
      200,
    ])
  },
)
