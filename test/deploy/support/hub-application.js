// An application that knows only the URL of its hub. The test starts its actions through a Unix socket, which no firewall touches.

import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { Config, connectCluster, LeaderElection, Lock, ServiceRegistry } from 'conclave'

const cluster = await connectCluster()
const { zk } = cluster
const queue = cluster.queue('shop')
const gates = new EventEmitter()
const say = line => void process.stdout.write(`${line}\n`)

const handlers = {
  echo: input => input,
  tick: () => say('tick'),
  note: name => say(`noted ${name}`),
  async order(item, { step, spawn, waitFor }) {
    return [await step('look up', () => item), await spawn('pack', 'echo', 'packed'), await waitFor('paid')]
  },
  async hold(name, { attempt, signal }) {
    say(`began ${name}`)
    await once(gates, name)
    return { attempt, isAborted: signal.aborted }
  },
}

const actions = {
  async work() {
    const worker = await queue.work(handlers, { concurrency: 5 })
    worker.on('error', error => say(`worker ended: ${error.code}`))
  },
  add: async (task, id, options) => void (await queue.add(task, id, { id, ...options })),
  cancel: id => queue.task(id).cancel(),
  send: (id, name, value) => queue.task(id).send(name, value),
  result: id => queue.task(id).result(),
  count: state => queue.count({ state }),
  close: () => cluster.close(),
  finish: name => gates.emit(name),
  call: (task, input) => cluster.call(task, input),
  nodes: async () => (await cluster.status()).workers.length,
  schedule: () => cluster.schedule('tick', '* * * * * *', 'tick', null, { queue: 'shop' }),
  unschedule: () => cluster.schedules.remove('tick'),
  async echoLarge(length) {
    const text = 'ü'.repeat(length)
    return (await (await queue.add('echo', text)).result()) === text
  },
  async job(counts) {
    const job = await cluster.submit('repeat', counts)
    const lengths = []
    for await (const { value } of job.results({ ordered: true })) lengths.push(value.length)
    return lengths
  },
  async lock(path) {
    const { signal, fencingToken } = await new Lock(zk, path).acquire()
    signal.addEventListener('abort', () => say(`lost ${path}`))
    return String(fencingToken)
  },
  campaign: async () => void (await new LeaderElection(zk, '/election').campaign()),
  config: async () => (await new Config(zk, 'shop').get()).value,
  async register() {
    await new ServiceRegistry(zk, '/services').register({
      serviceName: 'shop',
      address: hostname(),
      port: 80,
    })
  },
  discover: async () => (await new ServiceRegistry(zk, '/services').list('shop')).map(each => each.address),
}

async function answer(request, response) {
  const [name, ...args] = JSON.parse(request.headers.action)
  try {
    response.end(JSON.stringify({ value: await actions[name](...args) }))
  } catch (error) {
    response.end(JSON.stringify({ error: `${name}: ${error.code}: ${error.message}` }))
  }
}

const server = createServer((request, response) => void answer(request, response))
server.listen(process.argv[2], () => say('ready'))
