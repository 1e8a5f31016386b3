// Many workers in one process: `crowd.mjs URL COUNT`. To the hub, each is an application with its own tunnel, sessions and
// link. They have no watchdogs, which connect only during a block.

import { resolveConnection } from '../../packages/cluster/dist/connect/options.js'
import { HandlerWorkers } from '../../packages/cluster/dist/node/handlers/handler-workers.js'
import { startHubNode } from '../../packages/cluster/dist/node/hub-membership.js'

const [connect, count] = process.argv.slice(2)
let started = 0

/** With `holds`, the task keeps its slot until each worker has one. */
const holding = []
const run = ({ holds }) =>
  holds &&
  new Promise(resolve => holding.push(resolve) === Number(count) && holding.splice(0).forEach(end => end()))

async function startWorkers() {
  while (started++ < Number(count)) {
    const worker = await new HandlerWorkers(resolveConnection({ connect }), startHubNode).work(
      'crowd',
      { run },
      {},
    )
    worker.on('warning', () => {})
  }
}

await Promise.all(Array.from({ length: 10 }, startWorkers))
console.log('ready')
