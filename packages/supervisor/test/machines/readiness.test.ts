import { expect, test } from 'vitest'
import { FreezeWatch } from '../../src/machines/freeze-watch.ts'
import { Stage, StartTimeout, whyNotUp, type StartFacts } from '../../src/machines/readiness.ts'

const NEW: StartFacts = {
  stage: Stage.runs,
  expected: Stage.runs,
  isJoining: false,
  hasSettled: false,
  health: undefined,
}
const health = (isHealthy: boolean) => ({ isHealthy, problem: undefined })

test.each<[Partial<StartFacts>, boolean]>([
  [{ stage: Stage.connected }, false],
  [{ hasSettled: true }, true],
  [{ stage: Stage.listens }, true],
  [{ stage: Stage.listens, expected: Stage.announced }, false],
  [{ hasSettled: true, expected: Stage.connected }, false],
  [{ health: health(true), isJoining: true }, false],
  [{ health: health(true), expected: Stage.announced }, true],
  [{ health: health(false), stage: Stage.announced }, false],
])('readiness - a copy with %j is up: %s', (facts, isUp) => {
  expect(whyNotUp({ ...NEW, ...facts }) === undefined).toBe(isUp)
})

test('readiness - the default timeout grows until a slow program starts, and a given timeout stays', () => {
  const timeouts = [new StartTimeout(undefined), new StartTimeout(5)]
  const exceed = (times: number): number[] =>
    timeouts.map(timeout => {
      for (let i = 0; i < times; i++) timeout.onExceeded(timeout.ms)
      return timeout.ms
    })
  expect(exceed(5)).toEqual([960_000, 5])
  for (const timeout of timeouts) timeout.onUp(20_000)
  expect(exceed(0)).toEqual([40_000, 5])
  expect(exceed(9)).toEqual([640_000, 5])
})

test('freeze - only the silence of the oldest process counts, from 20 s', () => {
  const [watch, main, helper] = [new FreezeWatch(), {}, {}]
  const checks = (count: number): boolean[] => Array.from({ length: count }, () => watch.check(false))
  expect(checks(20)).not.toContain(true)
  watch.onHeartbeat(main)
  watch.onHeartbeat(helper)
  expect(checks(9)).not.toContain(true)
  watch.onHeartbeat(main)
  expect(checks(10).indexOf(true)).toBe(9)
})
