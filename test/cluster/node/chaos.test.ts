import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, startAgent, type Agent, type Cluster } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, temporaryFolder } from '@conclave/testing'
import { beforeAll, describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { FIRST_SEED } from '../../support/seeds.ts'
import { ClusterOnHosts, HOSTS, type HostEngine, type Tasks } from '../support/cluster-on-hosts.ts'
import { disturbHosts } from '../support/host-faults.ts'

const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const queueBatch = fileURLToPath(new URL('../support/queue-batch.js', import.meta.url))
const NODES = 4
const TASKS = 1_000
const TASK_MS = 2

type Role = 'leader' | 'worker'

/** Kills one process with this role. Does nothing if there is none. */
function kill(agent: Agent, role: Role): void {
  const node = agent.nodes().find(({ state, role: has }) => state === 'up' && has === role)
  if (node?.pid !== undefined) process.kill(node.pid, 'SIGKILL')
}

/** The indexes of all recorded results, read directly from the servers. */
async function recordedIndexes(cluster: Cluster<Tasks>, name: string, jobId: string): Promise<number[]> {
  const folder = `/conclave/${name}/jobs/${jobId}/results`
  const { children } = await cluster.zk.getChildren(folder)
  const segments = await Promise.all(children.map(child => cluster.zk.getData(`${folder}/${child}`)))
  return segments.flatMap(({ data }) =>
    String(data)
      .split('\n')
      .map(line => (JSON.parse(line) as [number])[0]),
  )
}

test('chaos - processes are killed repeatedly - every task is recorded exactly once, with the right value', async () => {
  await using server = await EmbeddedServerProcess.start()
  const connect = server.connectString
  const name = 'chaos'
  const agent = await startAgent({
    connect,
    cluster: name,
    nodes: NODES,
    program,
    args: [connect, name],
    // Replace each dead node at once, however often nodes have died before.
    healing: { stableMs: 0, maxLaunchesPerMinute: 1_000 },
  })
  const cluster = await connectCluster<Tasks>({ connect, cluster: name })
  try {
    await eventually(() => agent.nodes().every(({ state }) => state === 'up'), { what: 'all nodes' })
    // Enough attempts that no task fails because its workers die.
    const inputs = Array.from({ length: TASKS }, () => TASK_MS)
    const job = await cluster.submit('burns', inputs, { attempts: 1_000 })
    const values: number[] = []
    const victims: Role[][] = [['worker'], ['leader'], ['leader', 'worker'], ['worker', 'worker']]
    let kills = 0
    for await (const { value } of job.results()) {
      values.push(value)
      if (values.length < ((kills + 1) * TASKS) / 8) continue
      for (const role of victims[kills % victims.length]!) kill(agent, role)
      kills++
    }
    expect(kills).toBeGreaterThan(victims.length)
    expect(values).toEqual(inputs)
    const recorded = await recordedIndexes(cluster, name, job.id)
    expect(recorded.sort((a, b) => a - b)).toEqual(Array.from({ length: TASKS }, (_, i) => i))
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: TASKS, failed: 0 } })
    const roles = (): string[] => agent.nodes().map(({ state, role }) => `${state} ${role}`)
    await eventually(() => roles().sort().join() === 'up leader,up worker,up worker,up worker', {
      what: 'one leader and three workers',
    })
  } finally {
    await cluster.close()
    await agent.close()
  }
})

test('chaos - a task that kills the process of the only node - fails alone, and the others succeed', async () => {
  await using server = await EmbeddedServerProcess.start()
  const connect = server.connectString
  const name = 'poison'
  const healing = { stableMs: 0, maxLaunchesPerMinute: 1_000 }
  const agent = await startAgent({
    connect,
    cluster: name,
    nodes: 1,
    program,
    args: [connect, name],
    healing,
  })
  const cluster = await connectCluster<Tasks>({ connect, cluster: name })
  try {
    const inputs = ['a', 'b', 'kill', 'd', 'e', 'f', 'g', 'h']
    const job = await cluster.submit('killsProcess', inputs)
    for await (const outcome of job.outcomes({ ordered: true })) {
      if (inputs[outcome.index] !== 'kill') expect(outcome).toMatchObject({ value: inputs[outcome.index] })
      else
        expect(outcome).toMatchObject({
          status: 'failed',
          attempt: 3,
          error: { name: 'WorkerLostError' },
        })
    }
    expect(await job.record()).toMatchObject({ state: 'finished', end: { succeeded: 7, failed: 1 } })
  } finally {
    await cluster.close()
    await agent.close()
  }
})

/** `npm run test:chaos` sets this. In the suite, a few faults must do. */
const { CONCLAVE_SECONDS: SECONDS } = process.env
const IS_LONG = SECONDS !== undefined
const FEW_FAULTS = 4

const INPUTS = Array.from({ length: 200 }, (_, index) => 10 + (index % 40))
/** All faults of a round together take less, so a job that takes longer hangs. */
const MAX_JOB_MS = 180_000

/** The tests share one cluster. Each leaves it with one node per host. */
function threeHosts(engine: HostEngine): void {
  let cluster: ClusterOnHosts
  beforeAll(async () => {
    cluster = await ClusterOnHosts.start(engine)
    return () => cluster[Symbol.asyncDispose]()
  })

  test('one target - spreads the nodes over all hosts, and moves them from a drained or lost host', async () => {
    const run = async (...args: string[]): Promise<string> => {
      const command = cluster.hosts.conclave(1, ...args, ...cluster.options)
      expect(await command.ended, command.stderr).toMatchObject({ code: 0 })
      return command.stderr
    }
    expect(await run('scale', '6')).toContain('The cluster keeps 6 nodes alive, on 3 agents.')
    await cluster.untilNodes('2,2,2')
    expect(await run('drain', 'host-2')).toContain('host-2 is empty.')
    await cluster.untilNodes('3,3,0')
    await run('drain', 'host-2', '--undo')
    await cluster.untilNodes('2,2,2')
    cluster.hosts.disconnect(2)
    await cluster.untilNodes('3,3,0')
    cluster.hosts.connect(2)
    await run('scale', '--reset')
    await cluster.untilNodes('1,1,1')
  })

  test('faults of networks, servers, agents and nodes - change no result', async () => {
    const { client } = cluster
    const history = new History(cluster)
    let jobs = 0
    const runJob = async (): Promise<number[]> => {
      const jobId = `job-${++jobs}`
      // No server may be there for longer than a submitter waits. With the same id, it can submit the job again.
      const job = await eventually(() => client.submit('waits', INPUTS, { attempts: 1_000, jobId }))
      const values: number[] = []
      const signal = AbortSignal.timeout(MAX_JOB_MS)
      for await (const { value } of job.results({ ordered: true, signal })) values.push(value)
      const recorded = await eventually(() => recordedIndexes(client, 'default', jobId))
      expect(recorded.sort((a, b) => a - b)).toEqual([...INPUTS.keys()])
      await job.remove()
      return values
    }
    let batches = 0
    // A producer needs a link to the leader, which only a process on a host can have.
    const runQueue = async (): Promise<void> => {
      const command = [process.execPath, queueBatch, cluster.options[1]!, `batch-${++batches}`]
      const producer = cluster.startProducer(HOSTS[batches % HOSTS.length]!, command)
      onTestFinished(async () => void (await producer.kill()))
      expect(await producer.ended, producer.stderr).toMatchObject({ code: 0 })
      // Twenty tasks, the flow, and its two children.
      expect(JSON.parse(producer.stdout)).toMatchObject({
        results: [...Array.from({ length: 20 }, (_, input) => input), 60],
        stats: { added: 23, succeeded: 23 },
      })
    }
    const undisturbed = await runJob()
    const endMs = performance.now() + Number(SECONDS ?? 0) * 1_000
    let seed = FIRST_SEED
    do {
      history.begin(`seed ${seed}`)
      const count = IS_LONG ? undefined : FEW_FAULTS
      const disturbed = disturbHosts(cluster, { seed, count, tell: line => history.tell(line) })
      await repeatDuring(disturbed, async () => {
        const [values] = await Promise.all([runJob(), runQueue()])
        expect(values).toEqual(undisturbed)
        history.tell('a job, a batch of queued tasks and a flow are complete')
      })
      await cluster.untilNodes('1,1,1')
      seed++
    } while (performance.now() < endMs)
  })

  // The suite has a test with single nodes, which a busy machine does not disturb.
  if (IS_LONG)
    test('a restart of one host after another - fails no task and repeats none', async () => {
      const history = new History(cluster)
      await using folder = temporaryFolder()
      const trace = join(folder.path, 'trace')
      const inputs = Array.from({ length: 30 }, () => trace)
      const restart = async (): Promise<void> => {
        for (const host of HOSTS) {
          await eventually(() => existsSync(trace), { what: 'a running task' })
          history.tell(`restart host ${host}`)
          await cluster.stopAgent(host)
          cluster.startAgent(host)
          await cluster.untilNodes('1,1,1')
        }
      }
      await repeatDuring(restart(), async () => {
        rmSync(trace, { force: true })
        const job = await cluster.client.submit('leavesTrace', inputs, { attempts: 1 })
        for await (const _ of job.results());
        const runs = readFileSync(trace, 'utf8').trimEnd().split('\n').map(Number)
        expect(runs.sort((a, b) => a - b)).toEqual([...inputs.keys()])
        await job.remove()
      })
    })

  test('a stopped cluster - leaves no process, file or znode', async () => {
    for (const host of HOSTS) await cluster.stopAgent(host)
    // The sessions of killed agents end by their timeout.
    const isEmpty = async (): Promise<boolean> => {
      const left = await cluster.leftovers()
      if (left.length > 0) throw new Error(left.join(', '))
      return true
    }
    await eventually(isEmpty, { what: 'the end of everything' })
    for (const host of HOSTS) cluster.startAgent(host)
    await cluster.untilNodes('1,1,1')
  })
}

/** Repeats a function until an action is over. */
async function repeatDuring(action: Promise<void>, work: () => Promise<void>): Promise<void> {
  let isOver = false
  const end = (): void => void (isOver = true)
  void action.then(end, end)
  while (!isOver) await work()
  await action
}

/** What happened since the last seed. A failed test prints it, with the end of all logs. */
class History {
  #startedAtMs = performance.now()
  #lines: string[] = []

  constructor(cluster: ClusterOnHosts) {
    onTestFailed(() => void process.stderr.write(`${this.#lines.join('')}${cluster.logs()}\n`))
  }

  begin(title: string): void {
    this.#startedAtMs = performance.now()
    this.#lines = []
    this.tell(title)
  }

  tell(event: string): void {
    const seconds = ((performance.now() - this.#startedAtMs) / 1_000).toFixed(1)
    const line = `${seconds.padStart(6)} s  ${event}\n`
    this.#lines.push(line)
    if (IS_LONG) process.stderr.write(line)
  }
}

const engines: readonly HostEngine[] = IS_LONG ? ['embedded server', 'Apache ZooKeeper'] : ['embedded server']

describe.each(engines)(
  'three hosts, on %s',
  { tags: IS_LONG ? ['root', 'apache-zookeeper'] : ['root'] },
  threeHosts,
)
