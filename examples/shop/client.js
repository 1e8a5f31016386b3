import { ServiceRegistry, ZooKeeper } from 'conclave'

const zk = await ZooKeeper.connect(process.env.CONCLAVE_CONNECT)
const shop = new ServiceRegistry(zk, '/services').provider('shop')
await shop.start()
console.log(await (await shop.fetch('/')).text())
await zk.close()
