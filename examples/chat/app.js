import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connectCluster } from 'conclave'
import { createAdapter } from 'conclave/socket.io'
import { Server } from 'socket.io'

const page = readFileSync(new URL('index.html', import.meta.url))
const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end(page))
const cluster = await connectCluster({ closeOnSignal: true })

// Allow only WebSockets, because long polling would need sticky sessions.
const io = new Server(server, { transports: ['websocket'] })
io.adapter(createAdapter(cluster, { topic: 'chat' }))
io.on('connection', socket => {
  socket.on('say', line => io.emit('said', line))
  socket.on('who', () => io.fetchSockets().then(({ length }) => socket.emit('users', length), console.error))
})
server.listen(process.env.PORT ?? 3000, '127.0.0.1')
