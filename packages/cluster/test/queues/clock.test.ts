// @module-tag ci

import { expect, test } from 'vitest'
import { startScene } from '../support/queues/coded-scene.ts'

const HOUR_MS = 3_600_000
const SOON_MS = 40_000
const TODAY_MS = Date.UTC(2030, 0, 1)

/** A scene whose servers have a clock that can be wrong. */
async function start() {
  const scene = await startScene()
  const { clock } = scene.world.simulated
  const nowMs = (): number => TODAY_MS + clock.nowMs()
  const setError = (errorMs: number): void => void (clock.wallMs = () => nowMs() + errorMs)
  setError(0)
  const add = (name: string, options: object) => scene.does(scene.queue.add('work', { name }, options))
  return { ...scene, nowMs, setError, add }
}

test.each([3, -3])('clock that is off by %i hours for one term - changes no time afterwards', async hours => {
  await using scene = await start()
  const { world, begun, add, nowMs } = scene
  await add('at, before', { at: nowMs() + 4 * HOUR_MS })
  await scene.start()
  await scene.stop()
  scene.setError(hours * HOUR_MS)
  await scene.start()
  const dueAtMs = nowMs() + SOON_MS
  await add('delay, during', { delayMs: SOON_MS })
  await scene.stop()
  scene.setError(0)
  await add('at, in the inbox', { at: dueAtMs })
  await add('delay, in the inbox', { delayMs: SOON_MS })
  await scene.start()
  await add('at, after', { at: dueAtMs })
  const later = await add('at, in an hour', { at: nowMs() + HOUR_MS })
  const addedAtMs = nowMs()
  const info = await scene.does(later.info())
  expect(Math.abs(info.addedAtMs - addedAtMs)).toBeLessThan(1_000)
  expect(Math.abs(info.dueAtMs! - addedAtMs - HOUR_MS)).toBeLessThan(1_000)
  await world.advance(dueAtMs - nowMs() - 1_000)
  expect(begun).toEqual([])
  await world.advance(15_000)
  expect(begun.map(String).sort()).toEqual([
    'at, after',
    'at, in the inbox',
    'delay, during',
    'delay, in the inbox',
  ])
})

test('clock that is corrected under a leader - starts no task early', async () => {
  await using scene = await start()
  const { world, begun, add, nowMs } = scene
  scene.setError(3 * HOUR_MS)
  await scene.start()
  await add('in four hours', { at: nowMs() + 3 * HOUR_MS + 5_000 })
  scene.setError(0)
  await add('soon', { at: nowMs() + 10_000 })
  await world.advance(9_000)
  expect(begun).toEqual([])
  await world.advance(2_000)
  expect(begun).toEqual(['soon'])
})

test('clock that was set back - a takeover after an idle time does not begin a delay again', async () => {
  await using scene = await start()
  scene.setError(3 * HOUR_MS)
  await scene.start()
  await scene.add('delayed', { delayMs: SOON_MS })
  await scene.stop()
  scene.setError(0)
  await scene.start()
  await scene.world.advance(30_000)
  await scene.stop()
  await scene.start()
  await scene.world.advance(15_000)
  expect(scene.begun).toEqual(['delayed'])
})
