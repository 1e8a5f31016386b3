import type { ClusterClient } from '@conclave/cluster'
import { checkOptions, UsageError } from '@conclave/core'
import { memoryAdapterOf, type Adapter, type Namespace, type Server } from './framework.ts'
import { adapterClassOf, type AdapterClass } from './namespace-adapter.ts'
import { ServerLink } from './server-link.ts'

/** The options of `createAdapter`. */
export interface SocketIoAdapterOptions {
  /** The servers with the same topic form one Socket.IO cluster, so give each application on a hub its own. Default `'socket.io'`. */
  readonly topic?: string | undefined
}

/** What Socket.IO's `io.adapter()` and its option `adapter` take. The result has Socket.IO's own type `Adapter`. */
export type SocketIoAdapter = <Adapter>(namespace: object) => Adapter

/**
 * Returns an adapter for `io.adapter(createAdapter(cluster))`. Broadcasts, rooms, acknowledgements, `fetchSockets` and
 * `serverSideEmit` then reach all replicas. `io.close()` or the end of the connection stops it. Throws `UsageError`.
 */
export function createAdapter(
  cluster: Pick<ClusterClient, 'topic' | 'zk'>,
  options: SocketIoAdapterOptions = {},
): SocketIoAdapter {
  if (typeof cluster?.topic !== 'function')
    throw new UsageError('the first argument of createAdapter must be the result of `await connectCluster()`')
  checkOptions('createAdapter', options, { topic: true })
  const topic = cluster.topic(options.topic ?? 'socket.io')
  const servers = new WeakMap<Server, { readonly link: ServerLink; readonly Class: AdapterClass }>()

  // Socket.IO calls this with `new`, so it cannot be an arrow function.
  return function (namespace: Namespace): Adapter {
    const { server, adapter: replaced } = namespace
    if (servers.get(server)?.link.isClosed !== false) {
      const link = new ServerLink(cluster.zk, topic)
      servers.set(server, { link, Class: adapterClassOf(memoryAdapterOf(server), link) })
      if (server._opts?.connectionStateRecovery)
        link.warn('this adapter has no connection state recovery, so each reconnection starts a new session')
    }
    const adapter = new (servers.get(server)!.Class)(namespace)
    // Socket.IO does not close an adapter that it replaces.
    void replaced?.close()
    return adapter
  } as SocketIoAdapter
}
