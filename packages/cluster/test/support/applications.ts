import { MessagePort } from 'node:worker_threads'
import { ZooKeeper } from '@conclave/client'
import { codeOf, messageOf, onNextTurn } from '@conclave/core'
import { ConnectedCluster } from '../../src/connect/connected-cluster.ts'
import { resolveConnection, type ClusterOptions } from '../../src/connect/options.ts'
import { HandlerWorkers } from '../../src/node/handlers/handler-workers.ts'
import { startNode } from '../../src/node/node.ts'
import { SHELF_LIMITS } from '../../src/queues/shelf/shelf-limits.ts'
import { ClusterLayout } from '../../src/base/znodes/layout.ts'
import { World } from './pauses/world.ts'

export const layout = new ClusterLayout('test')
export const DAY_MS = 86_400_000

/** Resolves to the code and the message of the error. */
export const refusalOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'no error',
    (error: unknown) => `${codeOf(error)}: ${messageOf(error)}`,
  )

export type Applications = ReturnType<typeof applicationsIn>

/** Runs a story of applications with `queue.work` in virtual time. A dozen tasks of 1 KB are a backlog for the store. */
export async function withApplications(story: (scene: Applications) => Promise<unknown>): Promise<void> {
  const [{ postMessage }, limits] = [MessagePort.prototype, { ...SHELF_LIMITS }]
  // The clock waits only for turns of the event loop, so it would overtake a message.
  MessagePort.prototype.postMessage = function (...parameters) {
    postMessage.apply(this, parameters)
    onNextTurn(() => onNextTurn(() => {}))
  }
  Object.assign(SHELF_LIMITS, { ledgerBytes: 4_000, frontBytes: 2_000, shelfBytes: 4_000 })
  try {
    await using world = await World.start()
    await using scene = applicationsIn(world)
    await world.passing(story(scene))
  } finally {
    MessagePort.prototype.postMessage = postMessage
    Object.assign(SHELF_LIMITS, limits)
  }
}

function applicationsIn(world: World) {
  const clusters: ConnectedCluster[] = []
  const logs: Record<string, unknown>[] = []
  const logger = { log: (level, message, fields) => void logs.push({ level, message, ...fields }) }
  return {
    world,
    logged: (text: string) => logs.filter(({ message }) => String(message).includes(text)),
    /** Like `connectCluster`, which would load the node's code in real time. */
    async connect(host: string, options: Partial<ClusterOptions> = {}, start = startNode) {
      const resolved = resolveConnection({ ...world.optionsOf(host), logger, ...options })
      const zk = await ZooKeeper.connect(resolved.connect, resolved.session)
      const cluster = new ConnectedCluster(zk, resolved, new HandlerWorkers(resolved, start), () =>
        zk.close(),
      )
      clusters.push(cluster)
      const work = (handlers, given = {}, queue = 'q') =>
        cluster.queue(queue).work(handlers, {
          valuesFolder: `/${host}`,
          ...(!('lead' in given) && { host, port: 1 }),
          ...given,
        })
      return { cluster, zk, queue: cluster.queue('q'), work }
    },
    /** Freezes a process before its first request that matches, until `act` has ended. */
    interrupt(host: string, pattern: RegExp, act: () => Promise<unknown>): Promise<unknown> {
      const [{ onRequest }, process] = [world, world.processes.get(host)!]
      return new Promise(resolve => {
        world.onRequest = sender => (request, send) => {
          if (sender !== host || !pattern.test(request)) return send()
          world.onRequest = onRequest
          process.freeze()
          resolve(act().finally(() => void process.thaw()))
          return send()
        }
      })
    },
    [Symbol.asyncDispose]: async () =>
      void (await world.passing(Promise.all(clusters.map(cluster => cluster.close({ timeoutMs: 0 }))))),
  }
}
