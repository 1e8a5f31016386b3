import { once } from 'node:events'
import { createServer, request as forward, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'

/** `undefined` lets the request pass. */
export type Fault = (request: IncomingMessage) => readonly [status: number, code: string] | 'hang' | undefined

/** Stands before an S3 server on the loopback address, and answers some requests itself. */
export async function startFaultyProxy(endpoint: string) {
  const server = createServer((request, response) => {
    const fault = proxy.fault(request)
    if (fault === 'hang') return
    if (fault !== undefined)
      return void request
        .resume()
        .on('end', () => response.writeHead(fault[0]).end(`<Error><Code>${fault[1]}</Code></Error>`))
    const { method, headers, url } = request
    const upstream = forward(endpoint + url, { method, headers }, answer =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
    request.pipe(upstream.on('error', () => response.destroy()))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy = {
    fault: (() => undefined) as Fault,
    url: (prefix: string) =>
      `s3://conclave/${prefix}?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
  return proxy
}
