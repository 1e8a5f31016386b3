// Brokers have no results, backoff or keys. They run only the rows in which nobody awaits a result.

import { startRedis } from '../../cluster/job-peers.ts'
import { installLibraries, provide, unpack } from '../harness/install.ts'
import type { System } from '../harness/system.ts'
import { deployPeer } from './peer.ts'
import { RabbitCluster } from './rabbit-cluster.ts'

export const redisStreams: System = {
  name: 'Redis Streams',
  kind: 'broker',
  install() {
    installLibraries('queue-peers', 'bench/queues/peers/package.json')
    unpack('job-peers', 'unpack-job-peers.sh')
  },
  start: async () => deployPeer(await startRedis('always'), 'queues/peers/streams.mjs'),
}

export function rabbitMq(nodes: 1 | 3): System {
  return {
    name: nodes === 1 ? 'RabbitMQ, quorum queue' : 'RabbitMQ, three nodes',
    kind: 'broker',
    install() {
      installLibraries('queue-peers', 'bench/queues/peers/package.json')
      provide('rabbitmq')
    },
    async start() {
      const cluster = await RabbitCluster.start(nodes)
      const deployment = await deployPeer(cluster, 'queues/peers/rabbitmq.mjs')
      cluster.checkReplicas('bench')
      return { ...deployment, pids: async () => ({ ...(await deployment.pids()), server: cluster.pids }) }
    },
  }
}
