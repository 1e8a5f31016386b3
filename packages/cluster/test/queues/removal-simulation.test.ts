// @module-tag ci

import { codeOf } from '@conclave/core'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { REWRITE_MS } from '../../src/queues/shelf/shelf-limits.ts'
import { ignoring } from '../../src/base/znodes/ignoring.ts'
import { FIRST_SWEEP_MS } from '../../src/storage/store/term-store.ts'
import { ALL_STATES, startRemovalScene } from '../support/queues/removal-scene.ts'
import { HOUR_MS, range } from '../support/queues/shelved-scene.ts'

const STATES = ['succeeded', 'dead', 'delayed', 'waiting'] as const
const round = fc.record({
  targets: fc.uniqueArray(fc.nat(119), { maxLength: 8 }),
  hours: fc.constantFrom(9, 9, 20),
  pauseMs: fc.constantFrom(0, 300, 1_100, 10_200),
  /** The leader dies before or after one of its next writes. */
  deathAt: fc.nat(14),
})

test.for(seeds(4, [922_180]))(
  'removals beside a slow store and dying leaders - erase their tasks and no others, seed %d',
  async seed => {
    await using scene = await startRemovalScene('the store', { commits: 10 })
    const { world, queue, does } = scene
    const tasks = []
    for (const state of STATES) tasks.push(...(await scene.fill(state)))
    const kept = new Set(range(tasks.length))
    const inputOf = (at: number): string => `${STATES[Math.floor(at / 30)]} #${at % 30}#`
    world.store.delayMs = () => (world.store.requests.length * 37) % 150
    // An immediate sweep would overtake a dead leader's last writes to this slow store.
    world.sweepAfterMs = FIRST_SWEEP_MS

    for (const { targets, hours, pauseMs, deathAt } of fc.sample(round, {
      seed,
      numRuns: 8,
      unbiased: true,
    })) {
      let left = deathAt
      world.onWrite = leader => {
        if (--left !== 0) return 'pass'
        world.kill(leader)
        world.addNode()
        return 'cut'
      }
      const periods = { retentionMs: hours * HOUR_MS, deadLetterMs: hours * HOUR_MS }
      const remove = (at: number) => tasks[at].remove().catch(ignoring('ANSWER_LOST'))
      await does(Promise.all([queue.configure(periods), ...targets.map(remove)]))
      for (const at of targets) kept.delete(at)
      await world.advance(pauseMs)
      expect(await does(queue.count({ state: ALL_STATES }))).toBe(kept.size)
      const found = await does(
        Promise.all(tasks.map(task => task.info().then(({ input, result }) => input ?? result, codeOf))),
      )
      expect(found).toEqual(tasks.map((_, at) => (kept.has(at) ? inputOf(at) : 'TASK_NOT_FOUND')))
    }

    world.onWrite = () => 'pass'
    await does(queue.stats())
    await scene.skip(REWRITE_MS)
    await world.advance(30_000)
    const stored = await scene.storedText()
    expect(range(tasks.length).filter(at => stored.includes(inputOf(at)))).toEqual([...kept])
    expect(await does(world.auditor.compare())).toBeDefined()
  },
)
