// The smallest 0.7.0 programs that could notice a later change.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.7.0')

/** Holds one batch until a second task has expired. Returns the inputs of all batches. */
async function batchesOf(stage: Stage, options: object, expiresInMs: number | undefined) {
  await stage.server()
  const [{ batched }, cluster] = [await stage.library(), await stage.connect()]
  const [queue, batches, gate] = [cluster.queue('q'), [], deferred()]
  await queue.work({ save: batched(inputs => (batches.push(inputs), gate.promise)) }, options)
  await queue.add('save', 'first')
  await eventually(() => batches.length === 1)
  await queue.add('save', 'second', { expiresInMs })
  const timer = await cluster.queue('unserved').add('t', null, { expiresInMs: 2_000 })
  await eventually(async () => (await timer.info()).state === 'failed')
  const seen = batches.slice()
  gate.resolve()
  return seen
}

program('runs one batch at a time by default', { both: [['first']] }, stage =>
  batchesOf(stage, {}, undefined),
)

program('runs one batch at a time while the deadline is far', { both: [['first']] }, stage =>
  batchesOf(stage, {}, 3_600_000),
)

program('lets a task expire rather than exceed an explicit concurrency', { both: [['first']] }, stage =>
  batchesOf(stage, { concurrency: 1 }, 1_500),
)

program('leaves the registry while a task still runs', { both: 'no instance of web is up' }, async stage => {
  await stage.server()
  const [cluster, other] = [await stage.connect(), await stage.connect()]
  await cluster.service('web').register(createServer((_, response) => response.end()).listen(0, '127.0.0.1'))
  const [started, gate] = [deferred(), deferred()]
  await cluster.queue('q').work(() => (started.resolve(), gate.promise))
  await cluster.queue('q').add('hold')
  await started.promise
  const closing = cluster.close({ timeoutMs: 300_000 })
  const ask = () => other.service('web').fetch('/')
  const message = await eventually(() =>
    ask().then(
      () => undefined,
      error => error.message,
    ),
  )
  gate.resolve()
  await closing
  return message
})

program('finds no leader in its own closing process', { both: 'TIMEOUT' }, async stage => {
  await stage.server()
  const cluster = await stage.connect()
  const [web, server] = [cluster.service('web'), createServer((_, response) => response.end())]
  await web.register(server.listen(0, '127.0.0.1'))
  const [started, gate] = [deferred(), deferred()]
  const ended = await new Promise(resolve => void web.lead(({ signal }) => resolve([once(signal, 'abort')])))
  await cluster.queue('q').work(() => (started.resolve(), gate.promise))
  await cluster.queue('q').add('hold')
  await started.promise
  const closing = cluster.close({ timeoutMs: 300_000 })
  await Promise.all(ended)
  await eventually(async () => (await cluster.election('web').current()) === null)
  const code = await web.fetchLeader('/', { timeoutMs: 500 }).catch(error => error.code)
  gate.resolve()
  await closing
  return code
})

program(
  'awaits a result in an open request, and its leader reads events until the handover',
  { both: ['4', 'added, started, succeeded, aborted'] },
  async stage => {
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
    return [text, seen.join(', ')]
  },
)

program('asks for the status of servers that have only an election', { both: 0 }, async stage => {
  await stage.server()
  await (await stage.connect()).election('reports').campaign()
  return (await stage.conclave('status').ended).code
})
