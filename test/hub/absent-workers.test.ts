import { aborted } from 'node:util'
import type { ClusterView } from '@conclave/gateway'
import { eventually } from '@conclave/testing'
import { expect as matchers, test } from 'vitest'
import { absenceScene, LEASE_MS } from './support/absence.ts'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const TIME = String.raw`\d{4}-[\d-]+T[\d:]+Z`

const sentence = (nodeId: string) =>
  `${nodeId}(/q)? has been absent since ${TIME}, and its work moves by ${TIME}`
const shape = (workerId: string) => ({
  workerId: matchers.stringContaining(workerId),
  sinceMs: matchers.any(Number),
  movesAtMs: matchers.any(Number),
})
const tokenOf = (url: string) => /conclave_[\w-]+/.exec(url)![0]

test.concurrent(
  'absent workers - the commands name the worker and its times, and can declare it dead',

  async ({ expect }) => {
    await using absent = await absenceScene()
    const { nodeId, first, second, env } = absent
    const run = (line: string) => conclave(line.split(' '), env)
    expect(await run(`declare-dead ${nodeId}`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('is not absent'),
    })
    const job = await absent.runJob()
    await absent.cutOff()
    await using drain = start(['drain', nodeId], env)

    const wait = `worker ${nodeId}(/q)?, absent since ${TIME}; its work moves by ${TIME}`
    const texts = {
      status: `${sentence(nodeId)}[^]*${job.id} .*\n +it waits: ${sentence(nodeId)}[^]*it waits: .*${wait}`,
      'jobs list': `Job ${job.id} waits: ${sentence(nodeId)}`,
      [`jobs show ${job.id}`]: `absence +${sentence(nodeId)}`,
      nodes: `${nodeId} +worker +absent [^]*${sentence(nodeId)}`,
      top: sentence(nodeId),
      doctor: `${sentence(nodeId)}.\n  Check that process ${absent.pid} on .* 'conclave declare-dead ${nodeId}'`,
      'queues show q': `${wait}[^]*lease +2 min 50 s`,
      'queues tasks q': `running, worker absent[^]*absentWorker[^]*${sentence(nodeId)}`,
      [`queues task ${first.id}`]: sentence(nodeId),
      [`queues task ${second.id}`]: `key 'k', ${wait}`,
    }
    // Ten commands at once would starve the hub, which runs in this process.
    for (const [line, text] of Object.entries(texts)) {
      const { output } = await run(line)
      expect.soft(output, line).toMatch(new RegExp(text))
      expect.soft(output, line).not.toMatch(/firewall|--host/)
    }
    expect(JSON.parse((await run('nodes --json')).stdout)).toContainEqual(
      expect.objectContaining({ nodeId, state: 'silent', absence: shape(nodeId) }),
    )

    expect(await run(`declare-dead ${nodeId}/q`)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/twice at once[^]*--force/),
    })
    await eventually(() => drain.stderr.includes(`'conclave declare-dead ${nodeId}'`))
    expect(drain.stderr).toMatch(new RegExp(sentence(nodeId)))
    expect(drain.isRunning).toBe(true)

    await absent.replace()
    expect(await run(`declare-dead ${nodeId} --force`)).toMatchObject({ code: 0 })
    expect(await second.result()).toBe('moved')
    expect(await drain.ended).toMatchObject({ code: 0 })
  },
)

test.concurrent(
  'absent workers - the API shows the absence, and only an operator who confirms can end it',
  async ({ expect }) => {
    await using absent = await absenceScene()
    const { scene, nodeId, first, second } = absent
    const tokens = { operate: tokenOf(absent.env.CONCLAVE_CONNECT) }
    for (const scope of ['read', 'figures'] as const)
      tokens[scope] = tokenOf(await scene.hub.addSecret({ name: scope, scope }))
    const ask = (scope: string, path: string, init = {}) =>
      fetch(new URL(`/api/v1${path}`, absent.dashboardUrl), {
        ...init,
        headers: { authorization: `Bearer ${tokens[scope]}`, 'content-type': 'application/json' },
      })
    const declare = async (scope: string, body: object, id = nodeId) =>
      (await ask(scope, `/nodes/${id}/declare-dead`, { method: 'POST', body: JSON.stringify(body) })).status
    await eventually(async () => (await ask('figures', '/cluster')).ok)
    expect(await declare('operate', { confirm: true })).toBe(400)
    const job = await absent.runJob()
    const { sinceMs, movesAtMs } = await absent.cutOff()
    expect(movesAtMs! - sinceMs).toBeGreaterThanOrEqual(LEASE_MS)

    const absence = shape(nodeId)
    const waits = expect.arrayContaining([expect.objectContaining({ reason: 'absentWorker', absence })])
    for (const scope of ['read', 'figures']) {
      const read = async <Body>(path: string): Promise<Body> => (await ask(scope, path)).json() as never
      await eventually(async () => (await read<ClusterView>('/cluster')).absentWorkers!.length > 0)
      const { absentWorkers, troubles, jobs } = await read<ClusterView>('/cluster')
      expect(absentWorkers).toEqual([{ ...absence, host: absent.host, pid: absent.pid }])
      expect(troubles!.filter(({ kind }) => kind.startsWith('node'))).toMatchObject([
        { kind: 'nodeUnreachable', title: `${nodeId} is absent` },
      ])
      expect([jobs, await read(`/jobs/${job.id}`)]).toMatchObject([[{ absence }], { absence }])
      expect(await read(`/tasks/${first.id}`)).toMatchObject({ state: 'running', absence })
      expect(await read(`/tasks/${second.id}`)).toMatchObject({ waits })
      expect(await read('/queues/q')).toMatchObject({ waits, settings: { leaseMs: LEASE_MS } })
    }
    expect(await (await ask('read', '/openapi.json')).text()).toContain('/nodes/{id}/declare-dead')

    expect(await declare('read', { confirm: true })).toBe(403)
    expect(await declare('operate', {})).toBe(400)
    expect(await declare('operate', { confirm: false })).toBe(400)
    expect(await declare('operate', { confirm: true }, 'nobody')).toBe(400)
    await expect(absent.cluster.declareDead(nodeId)).rejects.toThrow("'operate'")
    const ofTask = (await first.info()).absence!
    expect((ofTask.movesAtMs! - ofTask.sinceMs) / LEASE_MS).toBeCloseTo(1)

    await absent.replace()
    expect(await declare('operate', { confirm: true })).toBe(204)
    expect(await second.result()).toBe('moved')
    await eventually(() =>
      scene.log.some(
        ({ by, action, subject }) => by === 'ops' && action === 'node.declareDead' && subject === nodeId,
      ),
    )

    await ask('operate', '/queues/q/settings', { method: 'PATCH', body: '{"leaseMs":60000}' })
    expect((await absent.queue.stats()).settings.leaseMs).toBe(60_000)
  },
)

// `workerTimeoutMs` would also shorten the seat, whose end lets every drain end.
test.concurrent(
  'absent workers - a drain ends with the lease, while the worker is still registered',

  async ({ expect }) => {
    await using absent = await absenceScene(null)
    const operator = await absent.scene.connect({ connect: absent.env.CONCLAVE_CONNECT })
    await absent.cutOff()
    await operator.drain(absent.nodeId)
    expect((await absent.first.info()).history).toMatchObject([{ state: 'lost' }])
    expect((await operator.status()).workers).toMatchObject([{ nodeId: absent.nodeId }])
  },
)

test.concurrent(
  'absent workers - the commands set a lease, and show an interrupted attempt',

  async ({ expect }) => {
    await using scene = await hubScene()
    const run = (line: string) => conclave(line.split(' '), { CONCLAVE_CONNECT: scene.url })
    const queue = (await scene.connect()).queue('q')
    await run('queues configure q --lease 90s')
    expect((await queue.stats()).settings.leaseMs).toBe(90_000)
    expect((await run('queues configure q --lease 4m')).stderr).toContain('raise its --worker-timeout')
    await run('queues configure q --reset lease')
    expect((await queue.stats()).settings.leaseMs).toBeUndefined()

    const worker = await queue.work({
      run: (_input, { signal }) => aborted(signal, queue).then(() => signal.throwIfAborted()),
    })
    const task = await queue.add('run', 1)
    await eventually(async () => (await task.info()).state === 'running')
    await worker.close({ timeoutMs: 0 })
    await eventually(async () => (await task.info()).state === 'waiting')
    expect((await run(`queues task ${task.id}`)).stdout).toContain('attempt 1 interrupted')
  },
)
