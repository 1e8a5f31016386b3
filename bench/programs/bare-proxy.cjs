// The baseline for CPU time: a proxy without checks, retries or limits. Its arguments are the ports of the replicas.

const http = require('node:http')

const ports = process.argv.slice(2).map(Number)
const agent = new http.Agent({ keepAlive: true })
let turn = 0

http
  .createServer((request, response) => {
    const { method, url: path, headers } = request
    const port = ports[turn++ % ports.length]
    const upstream = http.request({ agent, host: '127.0.0.1', port, method, path, headers }, answer =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
    )
    request.pipe(upstream.on('error', () => response.destroy()))
  })
  .listen(process.env.PORT, '127.0.0.1')
