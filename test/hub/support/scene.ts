import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startHub, type HubOptions } from '@conclave/hub'
import { FaultProxy, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster, cron, joinCluster } from 'conclave'

export const TASKS = new URL('./tasks.mjs', import.meta.url)
const WORKER = fileURLToPath(new URL('./worker.mjs', import.meta.url))

/** A hub in this process, behind a proxy. */
export async function hubScene(options: Partial<HubOptions> = {}) {
  const folder = temporaryFolder()
  const port = await freePort()
  const proxy = await FaultProxy.start({ host: '127.0.0.1', port })
  const log: Record<string, unknown>[] = []
  const logger = { log: (level, message, fields) => void log.push({ level, message, ...fields }) }
  const ends: (() => unknown)[] = []
  const start = ({ dataDir = join(folder.path, 'data'), ...more }: Partial<HubOptions> = {}) => {
    const storeFolder = join(dataDir, 'conclave-server.store')
    return startHub({
      dataDir,
      storeFolder,
      port,
      address: proxy.endpoint,
      cron,
      logger,
      ...options,
      ...more,
    })
  }
  const hub = await start()
  const scene = {
    hub,
    proxy,
    log,
    folder: folder.path,
    url: await hub.addSecret({ name: 'app', scope: 'work' }),
    async start(more?: Partial<HubOptions>) {
      scene.hub = await start(more)
    },
    async connect(more = {}) {
      const cluster = await connectCluster({ connect: scene.url, ...more })
      ends.push(() => cluster.close({ timeoutMs: 0 }))
      return cluster
    },
    /** The secret has the name of its scope. */
    async connectAs(scope, queues?: string[]) {
      return scene.connect({ connect: await scene.hub.addSecret({ name: scope, scope, queues }) })
    },
    async join(more = {}) {
      const node = await joinCluster({
        connect: scene.url,
        tasks: TASKS,
        slots: 2,
        threads: 1,
        drainTimeoutMs: 0,
        ...more,
      })
      ends.push(() => node.close())
      return node
    },
    /** A process that serves the queue `q`. */
    async worker(workOptions = {}) {
      const env = { CONCLAVE_CONNECT: scene.url }
      const worker = new TestProcess(process.execPath, [WORKER, JSON.stringify(workOptions)], { env })
      ends.push(() => worker.kill())
      await worker.line(line => line === 'ready' || undefined)
      return worker
    },
    async [Symbol.asyncDispose]() {
      for (const end of ends.toReversed()) await end()
      await scene.hub.close()
      await proxy.close()
      await folder.remove()
    },
  }
  return scene
}

export async function all<Item>(items: AsyncIterable<Item>) {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}
