import { connect, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { NoAuthError, NotEmptyError, OPEN_ACL } from '@conclave/client'
import {
  connectCluster,
  JobFailedError,
  joinCluster,
  startAgent,
  type Agent,
  type Cluster,
} from '@conclave/cluster'
import { deferred } from '@conclave/core'
import { eventually, TestProcess } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { describeEachEngine } from '../../support/engines.ts'

type Tasks = typeof import('../support/tasks.js')

const program = fileURLToPath(new URL('../support/node.js', import.meta.url))
const auth = [{ scheme: 'digest', auth: 'alice:secret' }]

/** Every kind of znode that a cluster stores. */
const KINDS = [
  /election\/./,
  /workers\/./,
  /agents\/./,
  /secret$/,
  /inputs\/./,
  /results\/./,
  /begun$/,
  /submitter$/,
]

/** Submits a job whose inputs do not end before `finish`. */
function beginUpload(cluster: Cluster<Tasks>): { finish(): Promise<void> } {
  const end = deferred<void>()
  async function* inputs(): AsyncGenerator<string> {
    for (let i = 0; i < 100; i++) yield 'x'.repeat(10_000)
    await end.promise
  }
  const submission = cluster.submit('exits', inputs())
  return {
    async finish() {
      end.resolve()
      await (await submission).remove()
    },
  }
}

/** Connects, sends nothing, and reconnects after each disconnect. */
class IdleConnection {
  readonly #port: number
  #socket: Socket

  constructor(port: number) {
    this.#port = port
    this.#socket = this.#connect()
  }

  end(): void {
    this.#socket.removeAllListeners('close').destroy()
  }

  #connect(): Socket {
    const socket = connect(this.#port, '127.0.0.1').on('error', () => {})
    return socket.on('close', hadError => {
      // A refused connection means that the process is gone.
      if (!hadError) this.#socket = this.#connect()
    })
  }
}

describeEachEngine('a stranger', engine => {
  const name = 'protected'
  const root = `/conclave/${name}`
  let agent: Agent
  let cluster: Cluster<Tasks>

  beforeAll(async () => {
    const connect = engine.server.connectString
    const args = [connect, name, JSON.stringify({ auth })]
    agent = await startAgent({ connect, cluster: name, auth, nodes: 3, program, args })
    cluster = await connectCluster<Tasks>({ connect, cluster: name, auth })
    await eventually(() => agent.nodes().every(({ state }) => state === 'up'), { what: 'all nodes' })
  })

  afterAll(async () => {
    await cluster.close()
    await agent.close()
  })

  describe.each([
    ['with another identity', [{ scheme: 'digest', auth: 'mallory:secret' }]],
    ['without an identity', []],
  ])('%s', (_who, auth) => {
    it('can neither read nor change anything below the root', async () => {
      const zk = await engine.connectToRoot({ auth })
      const job = await cluster.submit('double', [1])
      for await (const _result of job.results());
      const upload = beginUpload(cluster)
      const paths = await eventually(async () => {
        const found: string[] = []
        for await (const { path } of cluster.zk.walk(root)) found.push(path)
        return KINDS.every(kind => found.some(path => path.match(kind))) && found
      })
      for (const path of paths) {
        await expect(zk.getData(path), path).rejects.toThrow(NoAuthError)
        await expect(zk.getChildren(path), path).rejects.toThrow(NoAuthError)
        await expect(zk.setData(path, 'x'), path).rejects.toThrow(NoAuthError)
        await expect(zk.setAcl(path, OPEN_ACL), path).rejects.toThrow(NoAuthError)
        await expect(zk.create(`${path}/x`), path).rejects.toThrow(NoAuthError)
        // The parent of the root belongs to everybody. The root is never empty.
        await expect(zk.delete(path), path).rejects.toThrow(path === root ? NotEmptyError : NoAuthError)
      }
      await upload.finish()
    })

    it('can neither submit a job nor join', async () => {
      const options = { connect: engine.server.connectString, cluster: name, auth }
      await using stranger = await connectCluster<Tasks>(options)
      await expect(stranger.submit('double', [1])).rejects.toThrow(`${root} belongs to other identities`)
      await expect(joinCluster(options)).rejects.toThrow(`${root} belongs to other identities`)
    })
  })
})

describeEachEngine('an open cluster', engine => {
  const name = 'open'
  const root = `/conclave/${name}`
  let agent: Agent
  let cluster: Cluster<Tasks>

  beforeAll(async () => {
    const connect = engine.server.connectString
    agent = await startAgent({ connect, cluster: name, nodes: 3, program, args: [connect, name] })
    cluster = await connectCluster<Tasks>({ connect, cluster: name })
    await eventually(() => agent.nodes().every(({ state }) => state === 'up'), { what: 'all nodes' })
  })

  afterAll(async () => {
    await cluster.close()
    await agent.close()
  })

  async function killLeader(): Promise<void> {
    const leader = await eventually(() => agent.nodes().find(({ role }) => role === 'leader'))
    process.kill(leader.pid!, 'SIGKILL')
  }

  async function runJob(): Promise<unknown[]> {
    const values: unknown[] = []
    const job = await cluster.submit('double', [1, 2, 3])
    for await (const { value } of job.results({ ordered: true })) values.push(value)
    return values
  }

  it('corrupt znodes in every folder - stop no leader', async () => {
    const { zk } = cluster
    // No node knows the task, so the job stays open and occupies no worker.
    const corrupted = await cluster.submit('unknown' as 'double', [1])
    await zk.setData(`${root}/jobs/${corrupted.id}/begun`, '{"workerId":')
    const folders = ['election', 'workers', 'agents', 'jobs']
    for (const data of ['{"id":', '{"id":"x","address":1e999,"port":-1}', Buffer.from([0xff])]) {
      for (const folder of folders)
        await zk.create(`${root}/${folder}/latch-`, data, { mode: 'persistentSequential' })
    }
    expect(await runJob()).toEqual([2, 4, 6])
    const failure = expect(corrupted.results().next()).rejects.toThrow(JobFailedError)
    await killLeader()
    await failure
    expect(await runJob()).toEqual([2, 4, 6])
  })
})

describeEachEngine('idle connections', engine => {
  it('to every port of a cluster - do not block the next leader', async () => {
    const connect = engine.server.connectString
    const options = JSON.stringify({ sessionTimeoutMs: 2_000 })
    // No agent replaces them: a new process would have a port without idle connections.
    const nodes = Array.from(
      { length: 3 },
      () => new TestProcess(process.execPath, [program, connect, 'idle', options]),
    )
    await using cluster = await connectCluster<Tasks>({ connect, cluster: 'idle' })
    const { workers, leader } = await eventually(async () => {
      const status = await cluster.status()
      return status.leader !== null && status.workers.length === 2 && status
    })
    const ports = [leader!.endpoint.port, ...workers.map(({ port }) => port)]
    const idle = ports.flatMap(port => Array.from({ length: 200 }, () => new IdleConnection(port)))
    process.kill(leader!.pid, 'SIGKILL')
    const job = await cluster.submit('double', [1])
    expect(await job.results().next()).toMatchObject({ value: { value: 2 } })
    for (const connection of idle) connection.end()
    await Promise.all(nodes.map(node => node.terminate()))
  })
})
