import { temporaryFolder } from '@conclave/testing'
import { connectCluster, type ClusterClient } from 'conclave'
import { QUICK_JAVA, ThreeHubs } from '../../../bench/support/three-hubs.ts'
import { hubScene } from '../support/scene.ts'

/** A way to a cluster of its own, with all rights. */
export interface Route extends AsyncDisposable {
  connect(): Promise<ClusterClient>
}

const logger = { log: () => {} }

function routeTo(connect: string, end: () => unknown): Route {
  const clusters: ClusterClient[] = []
  return {
    async connect() {
      const cluster = await connectCluster({ connect, logger })
      clusters.push(cluster)
      return cluster
    },
    async [Symbol.asyncDispose]() {
      for (const cluster of clusters.toReversed()) await cluster.close({ timeoutMs: 0 })
      await end()
    },
  }
}

export const ROUTES = {
  directly: async () => {
    const folder = temporaryFolder()
    return routeTo(`embedded:${folder.path}`, () => folder.remove())
  },
  'through one hub': async () => {
    const scene = await hubScene()
    const url = await scene.hub.addSecret({ name: 'operator', scope: 'operate' })
    return routeTo(url, () => scene[Symbol.asyncDispose]())
  },
  'through three hubs': async () => {
    const hubs = new ThreeHubs()
    const route = routeTo(hubs.env['CONCLAVE_OPERATOR']!, () => hubs[Symbol.asyncDispose]())
    Object.assign(hubs.env, QUICK_JAVA)
    await hubs.serve().catch(async error => {
      await route[Symbol.asyncDispose]()
      throw error
    })
    return route
  },
} satisfies Record<string, () => Promise<Route>>
