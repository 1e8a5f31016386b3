// Requests, tasks and leaders that read events or call their service during a shutdown.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { expect } from 'vitest'
import { type Stage, outputOf, test } from '../support/stage.ts'

const REGISTER = "await cluster.service('web').register(server, { noticeMs: 0 })"
const ADD_LATE = "await setTimeout(4_000); await other.queue('q').add('t')"

/** A request waits for an event while its process shuts down. Resolves to the response. */
async function answerOf(
  stage: Stage,
  { setUp = REGISTER, meanwhile = ADD_LATE, drainTimeoutMs = 60_000, first = '' },
): Promise<string> {
  await stage.server()
  const script = stage.script(`
    import { once } from 'node:events'
    import { createServer } from 'node:http'
    import { setTimeout } from 'node:timers/promises'
    const other = await conclave.connectCluster()
    await other.queue('q').work(() => {})
    const cluster = await conclave.connectCluster({ drainTimeoutMs: ${drainTimeoutMs}, closeOnSignal: () => answered })
    const server = createServer(async (_, response) => {
      ${first}
      for await (const { type } of cluster.queue('q').events()) return response.end(type)
      response.end('no event')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { address, port } = server.address()
    ${setUp}
    const answered = fetch('http://127.0.0.1:' + port).then(async response => console.log(await response.text()))
    await once(server, 'request')
    await cluster.queue('q').stats()
    process.kill(process.pid, 'SIGTERM')
    ${meanwhile}`)
  return outputOf(script)
}

for (const [owner, setUp] of Object.entries({
  'a service': REGISTER,
  'a registry':
    "await new conclave.ServiceRegistry(cluster.zk, '/services').register({ serviceName: 'web', address, port }, { server })",
  'an unregistered server': '',
}))
  test(`shutdown - a request of ${owner} still gets its event`, async ({ stage }) => {
    expect(await answerOf(stage, { setUp })).toEqual('added')
  })

test('shutdown - a request still gets its event after writeHead', async ({ stage }) => {
  expect(await answerOf(stage, { first: 'response.writeHead(200)' })).toEqual('added')
})

test('shutdown - a request whose event never comes is answered', async ({ stage }) => {
  expect(
    await answerOf(stage, {
      setUp: "await cluster.service('web').register(server)",
      meanwhile: '',
      drainTimeoutMs: 4_000,
    }),
  ).toEqual('no event')
})

test("shutdown - a leader's loop ends before the loop of an open request", async ({ stage }) => {
  expect(
    await answerOf(stage, {
      setUp: `${REGISTER}
      await new Promise(resolve => cluster.service('web').lead(async () => {
        resolve()
        for await (const _ of cluster.queue('q').events());
        await other.queue('q').add('t')
      }))`,
      meanwhile: '',
    }),
  ).toEqual('added')
})

test('shutdown - an open request gets its result, and the leader reads events until the handover', async ({
  stage,
}) => {
  await stage.server()
  const [cluster, other] = [await stage.connect({ drainTimeoutMs: 300_000 }), await stage.connect()]
  const [queue, seen, leading, gate] = [cluster.queue('q'), [], deferred(), deferred()]
  await other.queue('q').work(input => input * 2)
  const respond = async response => {
    await gate.promise
    const result = await (await queue.add('double', 2)).result()
    await eventually(() => seen.length >= 3)
    response.end(String(result))
  }
  const server = createServer((_, response) => void respond(response))
  await cluster.service('web').register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
  const led = cluster.election('reports').lead(async ({ signal }) => {
    const events = queue.events({ signal })
    await queue.stats()
    leading.resolve()
    for await (const { type } of events) seen.push(type)
    seen.push(signal.aborted ? 'aborted' : 'ended early')
  })
  await leading.promise
  const answer = other.service('web').fetch('/')
  await once(server, 'request')
  const closing = Promise.all([cluster.close(), led.catch(() => {})])
  // The request outlasts the grace period of endless streams.
  const timer = await other.queue('unserved').add('t', null, { expiresInMs: 2_000 })
  await eventually(async () => (await timer.info()).state === 'failed')
  gate.resolve()
  const text = await (await answer).text()
  await closing
  expect([text, seen.join(', ')]).toEqual(['4', 'added, started, succeeded, aborted'])
})

/** Runs a module that has `cluster` and `queue`. Resolves to the JSON that it prints. */
async function resultOf(stage: Stage, text: string, options: string = '{}'): Promise<unknown> {
  await stage.server()
  const prelude = `const cluster = await conclave.connectCluster(${options}); const queue = cluster.queue('q')`
  return JSON.parse(await outputOf(stage.script(`${prelude}\n${text}`)))
}

test('shutdown - a running task reaches its own process through a provider', async ({ stage }) => {
  expect(
    await resultOf(
      stage,
      `const server = (await import('node:http')).createServer((_, response) => response.end('hello'))
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve))
    const registry = new conclave.ServiceRegistry(cluster.zk, '/services')
    const instance = { serviceName: 'web', address: '127.0.0.1', port: server.address().port }
    await registry.register(instance, { server, noticeMs: 0 })
    const provider = registry.provider('web')
    await provider.start()
    const ask = () => provider.fetch('/').then(response => response.text(), error => error.message)
    const answers = []
    await new Promise(resolve =>
      queue.work(async () => {
        answers.push(await ask())
        resolve()
        await new Promise(resolve => setTimeout(resolve, 1_000))
        answers.push(await ask())
      }).then(() => queue.add('ask')),
    )
    await cluster.close()
    console.log(JSON.stringify(answers))`,
    ),
  ).toEqual(['hello', 'hello'])
})

/** The shutdown logs a warning if it has to cut off the program's code. */
const WARNING_LOGGER = `{ logger: { log: (level, text) => level === 'warn' && (globalThis.warnings ??= []).push(text) } }`

test("shutdown - ends a leader's loop that has no signal", async ({ stage }) => {
  expect(
    await resultOf(
      stage,
      `await queue.work(() => {})
    await new Promise(resolve =>
      new conclave.LeaderElection(cluster.zk, '/reports').lead(async () => {
        const events = queue.events()
        await queue.add('t')
        for await (const _ of events) resolve()
      }).catch(() => {}),
    )
    await cluster.close()
    console.log(JSON.stringify(globalThis.warnings ?? []))`,
      WARNING_LOGGER,
    ),
  ).toEqual([])
})

test('shutdown - ends the events of a streaming request', async ({ stage }) => {
  expect(
    await resultOf(
      stage,
      `const server = (await import('node:http')).createServer(async (_, response) => {
      response.write('begin ')
      for await (const _ of queue.events({ signal: new AbortController().signal }));
      response.end('end')
    })
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address()
    const registry = new conclave.ServiceRegistry(cluster.zk, '/services')
    await registry.register({ serviceName: 'web', address: '127.0.0.1', port }, { server })
    const response = await fetch('http://127.0.0.1:' + port)
    const [text] = await Promise.all([response.text().catch(() => 'cut off'), cluster.close()])
    console.log(JSON.stringify([text, globalThis.warnings ?? []]))`,
      WARNING_LOGGER,
    ),
  ).toEqual(['begin end', []])
})

/** Defines `replica`, whose handler gets the shards, and `rooms`, which only calls. Both connect with the script's `options`. */
const REPLICAS = `
  import { createServer } from 'node:http'
  import { setTimeout as sleep } from 'node:timers/promises'
  async function replica(count, load, handle) {
    const cluster = await conclave.connectCluster(options)
    const service = cluster.service('rooms')
    const shards = service.shards(count, load)
    const server = createServer((request, response) =>
      handle(shards, request.url.slice(1), response).catch(error => response.writeHead(error.statusCode, error.headers).end()))
    await service.register(server.listen(0, '127.0.0.1'), { noticeMs: 100 })
    void shards.serve()
    return { cluster, shards }
  }
  const rooms = (await conclave.connectCluster(options)).service('rooms')`

test("shutdown - a shard owner's finite event stream arrives whole", async ({ stage }) => {
  await stage.server()
  const script = stage.script(`const options = {}${REPLICAS}
    async function stream(shards, key, response) {
      await shards.asOwner(key, () => response.writeHead(200, { 'content-type': 'text/event-stream' }))
      for (const [event, pauseMs] of [[1, 2_500], [2, 0], [3, 0], [4, 0]]) {
        response.write('data: ' + event + '\\n\\n')
        await sleep(pauseMs)
      }
      response.end()
    }
    const owner = await replica(1, () => {}, stream)
    const response = await rooms.fetchOwner('a', '/a')
    await replica(1, () => {}, stream)
    const [text] = await Promise.all([response.text(), owner.cluster.close()])
    console.log(text.replace(/\\D/g, ''))
    process.exit()`)
  expect(await outputOf(script)).toEqual('1234')
})
