// Shuts down while a task, a request and two leaders are busy. Each of them adds a task before it ends.

import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'

const [connect, way] = process.argv.slice(2)
const finished = new EventEmitter()
const cluster = await connectCluster({
  connect,
  closeOnSignal: () => finish('own function'),
  drainTimeoutMs: way === 'overdue' ? 50 : 3_600_000,
  shutdownTimeoutMs: way === 'hang' ? 100 : undefined,
})
let busy = 0

async function finish(name, after) {
  busy++
  await (way === 'hang' || way === 'overdue' ? new Promise(() => {}) : after)
  await cluster.queue('log').add('line', name)
  process.stdout.write(`${name}\n`)
  finished.emit(name)
}

await cluster.queue('work').work(() => finish('task', once(finished, 'request')))
await cluster.queue('work').add('any', null)
const shop = cluster.service('shop')
const server = createServer((_request, response) => {
  void finish(
    'request',
    eventually(() => !server.listening),
  ).then(() => response.end())
})
await shop.register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
void shop
  .lead(({ signal }) => finish('service leader', once(signal, 'abort')))
  .then(() => process.stdout.write('lead resolves\n'))
void cluster.election('billing').lead(({ signal }) => finish('election leader', once(signal, 'abort')))
shop.fetch('/').catch(() => {})
await eventually(() => busy === 4)
if (way === 'close') await cluster.close()
else process.kill(process.pid, 'SIGTERM')
