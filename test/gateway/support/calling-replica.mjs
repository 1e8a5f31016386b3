// A replica that calls its service all the time, with a short timeout. SIGUSR2 makes it campaign again, with work that succeeds.

import { createServer } from 'node:http'
import { connectCluster } from 'conclave'

const { name, host = '127.0.0.1', port = 0, call, leads = true, rejects } = JSON.parse(process.argv[2])
const cluster = await connectCluster({ closeOnSignal: true })
const service = cluster.service(name)
const server = createServer((request, response) => {
  if (request.url === '/any') return void response.end()
  service
    .asLeader(() => response.end())
    .catch(error => response.writeHead(error.statusCode, error.headers).end())
})
await service.register(server.listen(port, host), { noticeMs: 0 })
process.on('SIGUSR2', () => void service.lead())
const work = () => {
  process.stdout.write('leads\n')
  if (rejects) throw Object.assign(new RangeError('the password is hunter2'), { code: 'E_MIGRATION' })
}
if (leads) service.lead(work).catch(() => process.stdout.write('rejected\n'))
if (call !== undefined)
  setInterval(() => {
    const calling = service[call](call === 'fetchLeader' ? '/' : '/any', { timeoutMs: 200 })
    calling
      .then(results => [results].flat().map(each => (each.response ?? each).body?.cancel()))
      .catch(() => {})
  }, 250).unref()
process.stdout.write('ready\n')
