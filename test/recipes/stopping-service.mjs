// A service that stops on a signal. Its requests and its leadership end only when the test removes a barrier.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { ZooKeeper } from '@conclave/client'
import { ServiceRegistry } from '@conclave/discovery'
import { Barrier, LeaderElection, Lock } from '@conclave/recipes'

const print = line => process.stdout.write(`${line}\n`)
const [connect, kind] = process.argv.slice(2)
const closeOnSignal = () => print('own shutdown')
const zk = kind === 'node' ? await clientOfNode() : await ZooKeeper.connect(connect, { closeOnSignal })

const server = createServer((_request, response) => {
  print('request')
  void new Barrier(zk, '/request').wait().then(() => response.end('answer'))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const instance = { serviceName: 'web', address: '127.0.0.1', port: server.address().port }
await new ServiceRegistry(zk, '/services').register(instance, { server, noticeMs: 0 })

// Nobody handles the rejection of this wait.
void new Lock(zk, '/taken').acquire()

await new LeaderElection(zk, '/web').lead(async ({ signal, check }) => {
  print('leads')
  await once(signal, 'abort')
  print('told to stop')
  await new Barrier(zk, '/leadership').wait()
  await zk.multi([check])
  print('finished')
  if (kind === 'faulty') void Promise.reject(new Error('a bug of the program'))
})

async function clientOfNode() {
  const { joinCluster } = await import('@conclave/cluster')
  return (await joinCluster({ connect, closeOnSignal })).zk
}
