// The smallest 0.5.0 programs that could notice a later change in how hubs treat their workers and each other.

import { connect } from 'node:net'
import { once } from 'node:events'
import { eventually, FaultProxy } from '@conclave/testing'
import { HUBS, QUICK_JAVA, ThreeHubs } from '../../../bench/support/three-hubs.ts'
import { outputOf, printed, programsOf, statusOf, type Stage } from '../stage.ts'

const program = programsOf('0.5.0')

/** Longer than a lease, and far shorter than the three minutes of 0.5.0. */
const OUTAGE_MS = 25_000
const THREE_MINUTES = '--worker-timeout 3m'

/** Its handler runs until the file `go` exists. */
async function startWorker(stage: Stage, env = {}) {
  const worker = stage.script(
    `
    await (await conclave.connectCluster()).queue('q').work({ async hold(name, { signal, attempt }) {
      console.log('began', name)
      while (!signal.aborted && !fs.existsSync('go')) await new Promise(resolve => setTimeout(resolve, 50))
      if (signal.aborted) console.log('aborted', name)
      signal.throwIfAborted()
      return attempt
    } }, { concurrency: 2 })
    console.log('working')`,
    env,
  )
  await printed(worker, 'working')
  return worker
}

async function cutOffWorker(stage: Stage) {
  const { api } = await stage.hub()
  const { host, port } = new URL(stage.connectString)
  await using proxy = await FaultProxy.start({ host: '127.0.0.1', port: Number(port) })
  const worker = await startWorker(stage, {
    CONCLAVE_CONNECT: stage.connectString.replace(host, proxy.connectString),
  })
  const queue = (await stage.connect()).queue('q')
  const tasks = [
    await queue.add('hold', 'keyed', { orderKey: 'k' }),
    await queue.add('hold', 'once', { attempts: 1, maxLosses: 1 }),
  ]
  for (const name of ['keyed', 'once']) await printed(worker, `began ${name}`)
  await queue.work(() => 'moved')
  proxy.hold('toServer', 'toClient')
  const { kind } = await eventually(
    async () => {
      const { troubles } = await (await fetch(`${api}/cluster`)).json()
      return troubles.find(each => each.kind.startsWith('node'))
    },
    { everyMs: 500 },
  )
  await (await queue.add('wait', null, { delayMs: OUTAGE_MS })).result()
  proxy.heal()
  stage.write('go')
  return [kind, ...(await Promise.all(tasks.map(task => task.result())))]
}

program(
  'loses a worker that has an order key and a task with maxLosses',
  { old: ['nodeFrozen', 1, 1], today: ['nodeUnreachable', 'moved', 'moved'] },
  cutOffWorker,
)

async function crashHub(stage: Stage, flags?: string) {
  const hub = await stage.hub(flags)
  const [worker, cluster] = [await startWorker(stage), await stage.connect()]
  const task = await cluster.queue('q').add('hold', 'keyed', { orderKey: 'k' })
  await printed(worker, 'began')
  await hub.kill()
  await task.result({ signal: AbortSignal.timeout(OUTAGE_MS) }).catch(() => {})
  await stage.hub(flags)
  stage.write('go')
  return { attempt: await task.result(), wasAborted: worker.stdout.includes('aborted') }
}

program(
  'runs an exclusive task while its hub is down',
  { old: { attempt: 1, wasAborted: false }, today: { attempt: 1, wasAborted: true } },
  stage => crashHub(stage),
)

program(
  `runs an exclusive task while its hub with ${THREE_MINUTES} is down`,
  { both: { attempt: 1, wasAborted: false } },
  stage => crashHub(stage, THREE_MINUTES),
)

program(
  'runs another key under a new leader, while a worker has not returned',
  { both: 'ran' },
  async stage => {
    const flags = '--worker-timeout 20s'
    const hub = await stage.hub(flags)
    const [worker, queue] = [await startWorker(stage), (await stage.connect()).queue('q')]
    await queue.configure({ keyConcurrency: 1 })
    await queue.add('hold', 'a', { key: 'a' })
    await printed(worker, 'began a')
    worker.signal('SIGSTOP')
    await hub.kill()
    await stage.hub(flags)
    await queue.work({ other: () => 'ran' })
    return (await queue.add('other', null, { key: 'b' })).result()
  },
)

program('aborts the call of a dead caller', { both: 'working\nbegan call\naborted call\n' }, async stage => {
  await stage.hub()
  const worker = await startWorker(stage)
  const caller = stage.script(
    "await (await conclave.connectCluster()).call('hold', 'call', { timeoutMs: 600_000 })",
  )
  await printed(worker, 'began')
  await caller.kill()
  await printed(worker, 'aborted')
  return worker.stdout
})

program('reads the metrics of 51 workers', { both: 51 }, async stage => {
  await stage.hub()
  const text =
    "for (let count = 0; count < 51; count++) await conclave.joinCluster({ slots: 7 }); console.log('joined')"
  await printed(stage.script(text), 'joined')
  const nodes = JSON.parse(await outputOf(stage.conclave('nodes --json')))
  return nodes.filter(({ slots, memoryBytes }) => slots === 7 && memoryBytes > 0).length
})

async function isOpen(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port })
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy())
}

program(
  'probes three hubs and their quorum ports',
  {
    old: { ready: [200, 200, 200], openPorts: 1 },
    today: { ready: [200, 200, 200], openPorts: 3 },
    tags: ['apache-zookeeper'],
  },
  async stage => {
    await using hubs = new ThreeHubs()
    hubs.program = stage.bin
    Object.assign(hubs.env, QUICK_JAVA)
    await hubs.serve()
    const probe = (hub: number) => statusOf(`http://${hubs.hosts[hub]}:17000/readyz`)
    for (const hub of HUBS) await eventually(async () => (await probe(hub)) === 200)
    const ready = await Promise.all(HUBS.map(probe))
    const ports = await Promise.all(hubs.hosts.map(host => isOpen(host, 17_011)))
    await Promise.all([1, 2].map(hub => hubs.processes[hub]!.terminate()))
    await eventually(async () => (await probe(0)) === 503)
    return { ready, openPorts: ports.filter(Boolean).length }
  },
)
