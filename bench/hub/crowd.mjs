// Many workers in one process: `crowd.mjs BUILD URL COUNT`. To the hub, each is an application with its own tunnel, sessions
// and link. They have no watchdogs, which connect only during a block. The process prints:
//
//   ready     all workers have started
//   holding   each worker runs the task `hold`
//   linked    all workers have renewed their leases on a link to the same leader
//   renewed   each worker has got an answer to a renewal that it sent after the last SIGHUP
//   aborted   a handler has aborted

import { once } from 'node:events'

const [build, connect] = process.argv.slice(2)
const count = Number(process.argv[4])

const load = path => import(`${build}/packages/cluster/dist/${path}.js`)
const { resolveConnection } = await load('connect/options')
const { HandlerWorkers } = await load('node/handlers/handler-workers')
const { startHubNode } = await load('node/hub-membership')
const { LeaseState } = await load('run/permit/lease-state')

const groups = new Map()
function countIn(group, lease, word) {
  const leases = groups.get(group) ?? groups.set(group, new Set()).get(group)
  if (!leases.has(lease) && leases.add(lease).size === count) console.log(word)
}

let sinceMs = Infinity
process.on('SIGHUP', () => (sinceMs = performance.now()))

// No public event reports a renewal.
const { value: onAnswer } = Object.getOwnPropertyDescriptor(LeaseState.prototype, 'onAnswer')
LeaseState.prototype.onAnswer = function (answer, token) {
  if (token > 0n) countIn(token, this, 'linked')
  if (answer.sentAt?.[0] > sinceMs) countIn(sinceMs, this, 'renewed')
  onAnswer.call(this, answer, token)
}

let holding = 0
async function hold(_input, { signal }) {
  if (++holding === count) console.log('holding')
  await once(signal, 'abort')
  console.log('aborted')
}

let started = 0
async function startWorkers() {
  while (started++ < count) {
    const workers = new HandlerWorkers(resolveConnection({ connect }), startHubNode)
    const worker = await workers.work('crowd', { run() {}, hold }, {})
    worker.on('warning', () => {})
  }
}

await Promise.all(Array.from({ length: 10 }, startWorkers))
console.log('ready')
