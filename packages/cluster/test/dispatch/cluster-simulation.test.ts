// @module-tag ci

import { assert, messageOf } from '@conclave/core'
import { describe, expect, it } from 'vitest'
import { between, forEachSeed } from '../support/seeds.ts'
import { SimulatedCluster, type SimulationOptions } from '../support/simulated-cluster.ts'
import type { TaskBehaviour } from '../support/simulated-thread.ts'

const MAX_STEPS = 200_000

/** Causes the faults at random steps. Then the job must end, and the workers must hold nothing. */
function run(
  options: SimulationOptions,
  faults: number,
  fault = (cluster: SimulatedCluster): void => cluster.fault(),
): SimulatedCluster {
  const cluster = new SimulatedCluster(options)
  const faultsPerStep = 0.05 + 0.3 * options.random()
  try {
    for (let left = faults; left > 0;) {
      if (options.random() < faultsPerStep) {
        fault(cluster)
        left--
      } else if (!cluster.progress()) break
    }
    for (let steps = 0; cluster.progress(); steps++) assert(steps < MAX_STEPS, 'the run ends')
  } catch (cause) {
    throw new Error([messageOf(cause), ...cluster.history].join('\n'), { cause })
  }
  return cluster
}

/** Runs the job, and expects that each task ends as its behaviour demands. */
function finish(...args: Parameters<typeof run>): SimulatedCluster {
  const [{ taskCount, behaviour }] = args
  const cluster = run(...args)
  const indexes = Array.from({ length: taskCount }, (_, index) => index)
  expect(indexes.map(index => cluster.store.recorded.get(index)?.end)).toEqual(
    indexes.map(index => (behaviour(index) === 'succeeds' ? 'succeeded' : 'failed')),
  )
  return cluster
}

const succeeds = (): TaskBehaviour => 'succeeds'
const oneKills = (index: number): TaskBehaviour => (index === 17 ? 'killsWorker' : 'succeeds')
/** No task fails because its workers die. */
const MANY_ATTEMPTS = { attempts: 100 }

describe('cluster simulation', () => {
  it('leader and workers - every task is recorded exactly once despite faults', () => {
    forEachSeed(random => {
      const taskCount = between(random, 0, 100)
      finish({ taskCount, job: MANY_ATTEMPTS, behaviour: succeeds, random }, between(random, 0, 40))
    })
  })

  it('job that is cancelled between faults - ends, although a task hangs', () => {
    forEachSeed(random => {
      const behaviour = (index: number): TaskBehaviour => (index === 17 ? 'hangs' : 'succeeds')
      let untilCancel = between(random, 1, 20)
      const { store } = run({ taskCount: 60, job: MANY_ATTEMPTS, behaviour, random }, 20, cluster =>
        --untilCancel === 0 ? cluster.changeJob('cancelling') : cluster.fault(),
      )
      expect(store.end?.state).toBe('cancelled')
    })
  })

  it('failing tasks - fail after the allowed attempts, and all others succeed', () => {
    forEachSeed(random => {
      const attempts = between(random, 1, 4)
      const behaviour = (index: number): TaskBehaviour =>
        index % 7 === 3
          ? 'throws'
          : index % 11 === 5
            ? 'endsThread'
            : index % 13 === 1
              ? 'fillsHeap'
              : 'succeeds'
      const { store } = finish({ taskCount: 50, job: { attempts }, behaviour, random }, 0)
      for (const { end, attempt } of store.recorded.values())
        expect(attempt).toBe(end === 'failed' ? attempts : 1)
    })
  })

  it('workers that leave in order - every task succeeds in its first attempt and runs once', () => {
    forEachSeed(random => {
      const taskCount = between(random, 1, 60)
      const options = { taskCount, job: { attempts: 1 }, behaviour: succeeds, random }
      const { store, runs } = finish(options, 8, cluster => cluster.replaceWorker())
      for (const { attempt } of store.recorded.values()) expect(attempt).toBe(1)
      expect([...runs.values()]).toEqual(Array.from({ length: taskCount }, () => 1))
    })
  })

  it('tasks that never end - fail after their timeout, and all others succeed', () => {
    forEachSeed(random => {
      const attempts = between(random, 1, 3)
      const behaviour = (index: number): TaskBehaviour =>
        index % 9 === 4 ? 'hangs' : index % 13 === 7 ? 'blocks' : 'succeeds'
      const { store } = finish({ taskCount: 30, job: { attempts, timeoutMs: 3_000 }, behaviour, random }, 0)
      for (const result of store.recorded.values()) {
        if (result.end === 'succeeded') expect(result.attempt).toBe(1)
        else expect(result).toMatchObject({ attempt: attempts, value: { name: 'TaskTimeoutError' } })
      }
    })
  })

  it('task that kills its worker - fails after its attempts, and all others succeed', () => {
    forEachSeed(random => {
      finish({ taskCount: 40, job: { attempts: between(random, 2, 4) }, behaviour: oneKills, random }, 0)
    })
  })

  it('task that kills a leader without workers - fails after its attempts, and all others succeed', () => {
    forEachSeed(random => {
      const job = { attempts: between(random, 2, 4) }
      finish({ taskCount: 40, job, behaviour: oneKills, alone: true, random }, 0)
    })
  })

  it('leader without workers that dies repeatedly - completes every task', () => {
    forEachSeed(random => {
      const faults = between(random, 0, 20)
      finish({ taskCount: 40, job: MANY_ATTEMPTS, behaviour: succeeds, alone: true, random }, faults)
    })
  })

  it('job with many options, pauses and retries - ends each task once despite faults', () => {
    forEachSeed(random => {
      const faults = between(random, 0, 20)
      const behaviour = (index: number): TaskBehaviour => (index % 7 === 3 ? 'throws' : 'succeeds')
      const rateLimit = { max: between(random, 1, 9), durationMs: between(random, 1, 3_000) }
      const job = {
        // Each fault can cost a task one attempt.
        attempts: 3 + faults,
        ...(random() < 0.5 && { delayMs: between(random, 0, 2_000) }),
        ...(random() < 0.5 && { backoff: { delayMs: between(random, 1, 3_000), maxDelayMs: 3_000 } }),
        ...(random() < 0.5 && { concurrency: between(random, 1, 4) }),
        ...(random() < 0.5 && { rateLimit }),
        ...(random() < 0.5 && { priority: between(random, -1, 1) }),
      }
      const { starts } = finish({ taskCount: 30, job, behaviour, retries: 1, random }, faults)
      const { max = Infinity, durationMs = 0 } = job.rateLimit ?? {}
      expect(starts.filter((atMs, i) => (starts[i + max] ?? Infinity) < atMs + durationMs)).toEqual([])
    })
  })
})
