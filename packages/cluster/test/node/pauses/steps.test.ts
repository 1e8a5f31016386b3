// @module-tag ci

import '../../support/pauses/virtual-modules.ts'
import { sleep } from '@conclave/core'
import { expect, test } from 'vitest'
import { World } from '../../support/pauses/world.ts'

const STEPS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']

/** Each step takes 300 ms, and follows 300 ms of other work. The worker pauses for less than its session. */
async function runWithPause(atMs: number, meanwhile: (scene) => Promise<unknown>) {
  await using world = await World.start()
  const [recorded, repeated, overlaps] = [new Set<string>(), [] as string[], [] as string[]]
  const runs = new Map<string, number>()
  const tasksOf = clock => ({
    async flow(_input, context) {
      for (const name of STEPS) {
        await sleep(clock, 300)
        await context.step(name, () => {
          if (recorded.has(name)) repeated.push(name)
          if (runs.set(name, (runs.get(name) ?? 0) + 1).get(name)! > 1) overlaps.push(name)
          return sleep(clock, 300)
        })
        recorded.add(name)
      }
      return 'done'
    },
  })
  const run = async () => {
    const [leader, next] = [await world.join('leader', () => ({})), await world.join('next', () => ({}))]
    await world.join('third', () => ({}))
    await world.join('first', tasksOf)
    const task = await (await world.connect('client')).queue('flows').add('flow', null)
    await world.sleep(atMs)
    world.processes.get('first')!.freeze()
    await meanwhile({ world, leader, next, second: await world.join('second', tasksOf) })
    await world.processes.get('first')!.thaw()
    return task.result()
  }
  return { result: await world.passing(run()), repeated, overlaps }
}

const MEANWHILE = {
  'the leader stops': ({ world, leader }) => Promise.all([leader.close(), world.sleep(3_000)]),
  'two leaders stop, and the second worker hangs': async ({ world, leader, next }) => {
    await Promise.all([leader.close(), world.sleep(3_000)])
    world.processes.get('second').freeze()
    await Promise.all([next.close(), world.sleep(200)])
  },
}

test.each(Object.keys(MEANWHILE).flatMap(what => [700, 1_000].map(atMs => [what, atMs] as const)))(
  'pauses - no step runs after its record when %s while a worker pauses from %i ms on',
  async (what, atMs) => {
    const { result, repeated, overlaps } = await runWithPause(atMs, MEANWHILE[what])
    expect({ result, repeated }).toEqual({ result: 'done', repeated: [] })
    // Only a step that a pause has interrupted runs twice.
    expect(overlaps.length).toBeLessThanOrEqual(what === 'the leader stops' ? 1 : 2)
  },
)
