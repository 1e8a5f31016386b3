import { createServer } from 'node:http'
import { connectCluster } from '@conclave/cluster'
import type { HealthOptions } from '@conclave/discovery'
import { inMemoryServer } from '@conclave/testing'
import { onTestFinished } from 'vitest'
import { useTransportOfTest } from './both-transports.ts'

/** Real HTTP servers and connections, on a server in memory. */
export async function serviceScene() {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const connect = async (options = {}) => {
    const cluster = await connectCluster({
      connect: server.connectString,
      drainTimeoutMs: 60_000,
      ...options,
    })
    onTestFinished(() => cluster.close())
    useTransportOfTest(cluster)
    return cluster
  }
  /** `handle` returns the body. */
  const instance = async (
    id: string,
    handle: (context) => unknown = () => id,
    {
      noticeMs = 0,
      health,
      ...options
    }: { noticeMs?: number; health?: HealthOptions } & Record<string, unknown> = {},
  ) => {
    const cluster = await connect(options)
    const shop = cluster.service('shop')
    const seen: string[] = []
    const http = createServer((request, response) => {
      seen.push(`${request.method} ${request.url}`)
      Promise.resolve(handle({ cluster, shop, request, response })).then(
        body => response.end(body),
        error => response.writeHead(error.statusCode ?? 500, error.headers).end(error.code),
      )
    })
    onTestFinished(() => http.close().closeAllConnections())
    const registration = await shop.register(http.listen(0, '127.0.0.1'), { id, noticeMs, health })
    return {
      ...{ cluster, shop, http, seen, registration },
      untilLeading: () => new Promise(resolve => void shop.lead(resolve)),
      /** As after a freeze: the session expires, and the port stays open. */
      async vanish() {
        const { sessionId } = cluster.zk.session
        await cluster.zk.detach()
        server.expireSession(sessionId)
      },
    }
  }
  return { server, connect, instance }
}

export const never = () => new Promise(() => {})
export const textOf = async (response: Promise<Response>) => (await response).text()
