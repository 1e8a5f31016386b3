// Adds one task after the other, and prints a line for each right result. Any failure, and the loss of the session, ends it.

import { connectCluster, readClientConfig } from 'conclave'

const cluster = await connectCluster({
  ...readClientConfig(process.env.CONCLAVE_CLIENT_CONFIG),
  cluster: 'shop',
})
cluster.zk.on('state', ({ state }) => {
  if (state === 'lost') throw new Error('the session is lost')
})
for (let number = 0; ; number++) {
  // The delay leaves processor time to the servers.
  const task = await cluster.queue('mail').add('welcome', number, { delayMs: 200 })
  const result = await task.result()
  if (result !== `Welcome, ${number}`) throw new Error(`task ${number} has the result ${result}`)
  process.stdout.write(`${number}\n`)
}
