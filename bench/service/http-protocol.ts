import { createServer } from 'node:http'
import { connectCluster } from 'conclave'

type Call = (message: { readonly text: string }) => Promise<{ readonly text: string }>

const HEADERS = { 'content-type': 'application/json' }
const SHARDS = 16
const KEYS = Array.from({ length: 100 }, (_, index) => `user-${index}`)

/** One replica, which also leads and owns all shards. */
export async function serve(): Promise<string> {
  const service = (await connectCluster()).service('bench')
  const server = createServer((request, response) => {
    const chunks: Buffer[] = []
    request.on('data', (chunk: Buffer) => chunks.push(chunk))
    request.on('end', () => {
      response.setHeader('content-type', HEADERS['content-type'])
      response.end(JSON.stringify(JSON.parse(Buffer.concat(chunks).toString())))
    })
  })
  const { instance } = await service.register(server.listen(0, '127.0.0.1'))
  void service.lead()
  void service.shards(SHARDS, () => null).serve()
  return `http://127.0.0.1:${instance.port}`
}

export async function connect(require: NodeJS.Require, origin: string, client: string): Promise<Call> {
  const send = await senderOf(require, origin, client)
  return async message => {
    const response = await send({ method: 'POST', headers: HEADERS, body: JSON.stringify(message) })
    return response.json() as ReturnType<Call>
  }
}

type Send = (init: RequestInit) => Promise<Pick<Response, 'json'>>

async function senderOf(require: NodeJS.Require, origin: string, client: string): Promise<Send> {
  if (client === 'global-fetch') return init => fetch(origin, init)
  if (client === 'undici') {
    const { request } = require('undici') as {
      request: (url: string, init: RequestInit) => Promise<{ body: Pick<Response, 'json'> }>
    }
    return async init => (await request(origin, init)).body
  }
  const transport = client.startsWith('builtin-') ? 'fetch' : 'http'
  const service = (await connectCluster()).service('bench', { transport })
  let calls = 0
  if (client.endsWith('fetchLeader')) return init => service.fetchLeader('/', init)
  if (client.endsWith('fetchOwner'))
    return init => service.fetchOwner(KEYS[calls++ % KEYS.length]!, '/', init)
  return init => service.fetch('/', init)
}
