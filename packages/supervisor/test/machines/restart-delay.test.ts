import { expect, test } from 'vitest'
import { releaseAt, Script } from './script.ts'

const HOUR_MS = 3_600_000

/** One replica of a job, which neither listens nor has a check. */
function job(settings: ConstructorParameters<typeof Script>[0] = {}, delayMs = HOUR_MS): Script {
  const script = new Script({
    hasStablePort: false,
    hasCheck: false,
    rollback: true,
    overlap: false,
    ...settings,
  })
  script.restartDelayMs = delayMs
  script.scale(1)
  script.take()
  return script
}

const launchesOf = (script: Script): readonly string[] =>
  script.take().filter(line => line.startsWith('launch'))

test.each([0, 1])('restart delay - after exit code %i, the next start waits exactly that long', code => {
  const script = job()
  script.end(1, code)
  script.wait(HOUR_MS - 1)
  expect(launchesOf(script)).toEqual([])
  script.wait(1)
  expect(launchesOf(script)).toEqual(['launch 2 at 0 from v1'])
})

test('restart delay - clean exits are no failures, get no backoff, and end a shortfall', () => {
  const script = job({}, 1_000)
  script.end(1, 1)
  for (let id = 2; id <= 40; id++) {
    script.wait(1_000)
    script.end(id)
    expect(script.views.health(script.nowMs)).toMatchObject({ failures: 1, waiting: 1, problem: undefined })
  }
})

test('restart delay - crashes still make a crash loop, and back off beyond a short delay', () => {
  const script = job({}, 1)
  script.end(1, 1)
  script.wait(1)
  script.end(2, 1)
  script.wait(249)
  expect(script.states).toEqual([])
  script.wait(1)
  script.end(3, 1)
  expect(script.problem).toContain('crash loop')
})

test('restart delay - a restart runs a waiting job at once, and only once', () => {
  const script = job()
  script.end(1)
  script.disk = releaseAt('v2')
  script.restart({ trialMs: 2_000 })
  script.end(2)
  script.wait(HOUR_MS - 1)
  expect(script.take().filter(line => /^(launch|settled)/.test(line))).toEqual([
    'launch 2 at 0 from v2',
    'settled r',
  ])
})

test('restart delay - a rollback does not wait', () => {
  const script = job()
  script.end(1)
  script.disk = releaseAt('v2')
  script.restart()
  script.end(2, 1)
  expect(launchesOf(script)).toEqual(['launch 2 at 0 from v2', 'launch 3 at 0 from v1'])
})

test('restart delay - scaling does not wait', () => {
  const script = job()
  script.end(1)
  script.scale(2)
  expect(launchesOf(script)).toEqual(['launch 2 at 1 from v1'])
  script.scale(0)
  script.scale(1)
  expect(launchesOf(script)).toEqual(['launch 3 at 0 from v1'])
})

test('restart delay - a server whose successor exits with code 0 fails its restart', () => {
  const script = job()
  script.bringUp(1)
  script.restart()
  script.end(1)
  script.end(2)
  expect(script.take()).toContainEqual(expect.stringMatching(/^answer r .*exit code 0/))
})

test('supervisor - only a restart counts as replacing a replica', () => {
  const isReplacing = (act: (script: Script) => void): boolean => {
    const script = Script.with(1, { overlap: false })
    act(script)
    return script.machine.isReplacing(script.replicas.get(1)!)
  }
  const stop = (script: Script): void => {
    script.scale(0)
    script.step({ type: 'portClosed' })
  }
  expect(isReplacing(script => script.restart())).toBe(true)
  expect(isReplacing(stop)).toBe(false)
  expect(isReplacing(script => script.fail(1, 3))).toBe(false)
})

test('supervisor - changed settings apply to running replicas', () => {
  const script = Script.with(1, { hasStablePort: false })
  script.step({
    type: 'configured',
    settings: { failOpen: false, graceMs: 7, healing: { startTimeoutMs: 9 } },
  })
  script.scale(0)
  expect(script.effects).toContainEqual(expect.objectContaining({ type: 'askToEnd', graceMs: 7 }))
  expect(script.machine.table.startTimeout.ms).toBe(9)
})
