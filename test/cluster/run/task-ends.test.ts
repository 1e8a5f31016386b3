import { describe, expect, test } from 'vitest'
import { LivingCluster } from '../support/living-cluster.ts'

const nodeIds = ['a', 'b', 'c']

describe('the end of a task', () => {
  test('a task that never returns - fails at its timeout, and its slot is free', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const { job } = await living.submit(2, { attempts: 1, timeoutMs: 3_000 })
    expect(await living.passing(job.record())).toMatchObject({ timeoutMs: 3_000 })
    await living.until(async () => (await job.record()).state === 'finished', 'the end of the job')
    for await (const outcome of job.outcomes())
      expect(outcome).toMatchObject({ status: 'failed', attempt: 1, error: { name: 'TaskTimeoutError' } })
    await living.expectAllToWork()
  })

  test('a cancelled job - frees the slots of its tasks, even of tasks that never return', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const gated = await living.submit(4)
    await living.until(() => gated.runs().length === 2, 'two running tasks')
    await living.passing(gated.job.cancel())
    await living.expectAllToWork()
    expect(gated.runs().length).toBe(2)
  })

  test('a node that leaves before its task can finish - costs the task no attempt', async () => {
    await using living = await LivingCluster.start(nodeIds)
    const gated = await living.submit(1, { attempts: 2 })
    await living.until(() => gated.runs().length === 1, 'a running task')
    const { workerId } = gated.runs()[0]!
    const at = living.nodes.findIndex(({ node }) => node.id === workerId)
    const [leaving] = living.nodes.splice(at, 1)
    await living.passing(leaving!.node.close())
    await living.finish(gated)
    expect(gated.runs().map(({ attempt }) => attempt)).toEqual([1, 1])
  })
})
