// Answers each request with the pid of the leader.

import { createServer } from 'node:http'
import { connectCluster, NotLeaderError } from 'conclave'

const cluster = await connectCluster({ closeOnSignal: true })
const service = cluster.service('bench')
const server = createServer((request, response) => {
  const answer =
    request.url === '/leader'
      ? service.asLeader(() => String(process.pid))
      : service.fetchLeader('/leader', { method: 'POST' }).then(found => found.text())
  answer.then(
    text => response.end(text),
    (error: unknown) => response.writeHead(503, error instanceof NotLeaderError ? error.headers : {}).end(),
  )
})
await service.register(server.listen(Number(process.env['PORT']), '127.0.0.1'))
await service.lead()
