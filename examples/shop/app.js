import { once } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Config, LeaderElection, reachableAddress, ServiceRegistry, ZooKeeper } from 'conclave'

// `conclave up` names the servers and the port.
const zk = await ZooKeeper.connect(undefined, { closeOnSignal: true })
const address = await reachableAddress(zk)
const port = Number(process.env.PORT)

const settings = await new Config(zk, 'shop').watch()
const server = createServer((request, response) => {
  response.end(`${settings.current?.value.greeting ?? 'Hello'} from version 1`)
})
await once(server.listen(port, address), 'listening')
await new ServiceRegistry(zk, '/services').register({ serviceName: 'shop', address, port }, { server })

// One copy at a time runs this function.
await new LeaderElection(zk, '/shop/leader').lead(async ({ signal, fencingToken }) => {
  while (!signal.aborted) {
    console.log(`${process.pid} begins the bills in term ${fencingToken}`)
    await sleep(1000)
    console.log(`${process.pid} has sent the bills in term ${fencingToken}`)
  }
})
