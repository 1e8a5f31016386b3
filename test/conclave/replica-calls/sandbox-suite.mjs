// A user's test of a service. Jest with ES modules and Vitest's `vmThreads` load Conclave into a sandbox, whose built-in classes
// differ from those of Node.js.
/* global test, expect, beforeAll, afterAll */

import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { runInNewContext } from 'node:vm'
import { gzipSync } from 'node:zlib'
import { batched } from 'conclave'
import { testCluster } from 'conclave/testing'

const TIMEOUT_MS = 120_000

let local
beforeAll(async () => void (local = await testCluster()), TIMEOUT_MS)
afterAll(() => local.close(), TIMEOUT_MS)

async function echo(request, response) {
  const body = await buffer(request)
  if (request.url === '/hang-up') request.socket.destroy()
  else if (request.url === '/moved') response.writeHead(307, { location: '/' }).end()
  else response.setHeader('content-encoding', 'gzip').end(gzipSync(body))
}

test.each(['http', 'fetch'])(
  'a service answers through %s',
  async transport => {
    expect(Response instanceof Function).toBe(false)
    const shop = local.cluster.service(transport, { transport })
    const server = createServer((request, response) => void echo(request, response))
    await shop.register(server.listen(0, '127.0.0.1'), { noticeMs: 0, payload: { zone: ['a'] } })
    await new Promise(resolve => void shop.lead(resolve))
    const put = (body, path = '/') => shop.fetch(path, { method: 'PUT', body })
    const bytes = Uint8Array.from([49])
    for (const body of ['1', Buffer.from('1'), bytes, bytes.buffer, new Blob(['1'])])
      expect(await (await put(body)).json()).toBe(1)

    const response = await put('text', '/moved')
    expect(response).toBeInstanceOf(Response)
    expect(response.headers.has('content-encoding')).toBe(false)
    expect(await (await response.clone().blob()).text()).toBe('text')
    expect(String(await buffer(response.body))).toBe('text')
    expect(await (await shop.fetchLeader('/', { method: 'POST', body: 'lead' })).text()).toBe('lead')
    const [{ instance }] = await shop.fetchAll('/')
    instance.payload.zone.push('b')
    expect((await shop.fetchAll('/'))[0].instance.payload).toEqual({ zone: ['a'] })

    await expect(put('', '/hang-up')).rejects.toMatchObject({
      code: 'SERVICE_UNAVAILABLE',
      outcome: 'unknown',
    })
    await new Promise(resolve => server.close(resolve).closeAllConnections())
    await expect(shop.fetch('/', { method: 'POST' })).rejects.toMatchObject({ code: 'SERVICE_UNAVAILABLE' })
  },
  TIMEOUT_MS,
)

test(
  'values from outside the sandbox travel',
  async () => {
    const [queue, value] = [local.cluster.queue('values'), structuredClone({ list: [1], inner: {} })]
    await queue.work({ same: input => input })
    expect(await (await queue.add('same', value)).result()).toEqual(value)
    const batches = local.cluster.queue('batches')
    await batches.work(batched(() => [runInNewContext("new Error('refused')")], { waitMs: 0 }))
    await expect((await batches.add('save', 1, { attempts: 1 })).result()).rejects.toThrow('refused')
    const validate = runInNewContext("async () => ({ issues: [{ message: 'too short' }] })")
    const topic = local.cluster.topic('news', {
      schema: { '~standard': { version: 1, vendor: 'test', validate } },
    })
    await expect(topic.publish('a')).rejects.toThrow('too short')
    const config = local.cluster.config('settings')
    await config.set(value)
    expect((await config.get()).value).toEqual(value)
  },
  TIMEOUT_MS,
)
