import { createRequire } from 'node:module'
import { freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { program } from '../../support/programs.ts'

export async function startRedis() {
  const [folder, port] = [temporaryFolder(), await freePort()]
  const flags = ['--bind', '127.0.0.1', '--port', String(port), '--dir', folder.path, '--save', '']
  const redis = new TestProcess(program('redis', 'redis-server'), flags)
  await redis.line(line => line.includes('Ready to accept connections') || undefined)
  return { port, close: () => redis.terminate().then(() => folder.remove()) }
}

export const loadBullMq = () => createRequire(program('bullmq'))('bullmq')

/** A new queue of BullMQ. */
export async function bullScene(port: number, name: string) {
  const bull = loadBullMq()
  const connection = { host: '127.0.0.1', port }
  const opened = []
  const own = part => (opened.push(part), part)
  const newQueue = (options = {}) => own(new bull.Queue(name, { connection, ...options }))
  const queueEvents = own(new bull.QueueEvents(name, { connection, lastEventId: '0' }))
  await queueEvents.waitUntilReady()
  return {
    bull,
    queue: newQueue(),
    queueEvents,
    newQueue,
    newWorker: (processor, options = {}) => own(new bull.Worker(name, processor, { connection, ...options })),
    newFlowProducer: () => own(new bull.FlowProducer({ connection })),
    resultOf: job => job.waitUntilFinished(queueEvents),
    async [Symbol.asyncDispose]() {
      for (const part of opened.toReversed()) await part.close(true)
    },
  }
}

/** A new queue on a hub, with the defaults that the guide advises. */
export async function conclaveScene(connect: string, name: string) {
  const cluster = await connectCluster({ connect })
  const queue = cluster.queue(name, { defaults: { attempts: 1, maxLosses: 1 } })
  return { connect, cluster, queue, [Symbol.asyncDispose]: () => cluster.close({ timeoutMs: 0 }) }
}

export type BullScene = Awaited<ReturnType<typeof bullScene>>
export type ConclaveScene = Awaited<ReturnType<typeof conclaveScene>>
