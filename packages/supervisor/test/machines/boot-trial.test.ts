import { expect, test } from 'vitest'
import { CRASH_WINDOW_MS } from '../../src/machines/failure-history.ts'
import { releaseAt, Script } from './script.ts'

/** The agent has started v2, which no restart has accepted. */
function booted(count = 1): Script {
  const script = new Script({
    rollback: true,
    first: { release: releaseAt('v2'), fallback: releaseAt('v1') },
  })
  script.disk = releaseAt('v2')
  script.scale(count)
  expect(script.take()[0]).toBe('launch 1 at 0 from v2')
  return script
}

const tellRejected = (script: Script, isRestarting: boolean, folder?: string): void =>
  script.step({
    type: 'fleetReleases',
    last: { id: 'l', folder },
    others: [],
    rejected: ['v2'],
    comparesFolders: true,
    isRestarting,
  })

test('boot - keeps a release although each of its replicas fails its first start', () => {
  const script = booted(4)
  for (const id of [1, 2, 3, 4]) script.end(id, 3)
  for (const id of [5, 6, 7, 8]) script.bringUp(id)
  expect([script.machine.releases.good!.path, script.machine.releases.fallback]).toEqual(['v2', undefined])
})

test('boot - a release that fails to start three times gives way to the last good one, until a restart succeeds', () => {
  const script = booted()
  for (const id of [1, 2]) {
    script.end(id, 3)
    script.wait(1_000)
  }
  script.take()
  script.end(3, 3)
  script.bringUp(4)
  expect(script.take().slice(0, 2)).toEqual(['remember v1, retry v2', 'launch 4 at 0 from v1'])
  expect(script.problem).toContain(
    'the agent runs the last good release, v1, until the next restart, because v2 has failed: it ended with exit code 3',
  )
  script.disk = releaseAt('v3')
  script.restart()
  script.bringUp(5)
  script.end(4)
  expect([script.problem, script.machine.releases.fallback]).toEqual([undefined, undefined])
})

test.each([
  [CRASH_WINDOW_MS - 1, 'v1'],
  [CRASH_WINDOW_MS, 'v2'],
])('boot - after a third crash %d ms after its start, the agent runs %s', (delayMs, folder) => {
  const script = booted()
  script.bringUp(1)
  expect(script.take()).toEqual(['remember v2'])
  for (const id of [1, 2]) {
    script.wait(20_000)
    script.end(id, 3)
    script.bringUp(id + 1)
  }
  script.wait(delayMs - 40_000)
  script.end(3, 3)
  expect(script.replicas.get(4)!.release!.path).toBe(folder)
})

test('boot - follows the rejection of another host once that restart has ended', () => {
  const script = booted()
  script.bringUp(1)
  script.take()
  tellRejected(script, true)
  expect(script.take()).toEqual([])
  tellRejected(script, false)
  expect(script.take()).toEqual(['remember v1, not v2', 'launch 2 at 0 from v1'])
})

test('boot - keeps a release that the fleet has committed, although one host cannot run it', () => {
  const script = booted()
  script.bringUp(1)
  tellRejected(script, true, 'v2')
  script.restart({ id: 'x', awaitsCommit: true })
  script.step({ type: 'outcome', id: 'x', isCommitted: false })
  expect(script.machine.releases.good!.path).toBe('v2')
})

test('boot - a failed restart to the same folder rolls back to the release before the boot', () => {
  const script = booted()
  script.bringUp(1)
  tellRejected(script, true)
  script.restart({ awaitsCommit: true })
  script.take()
  script.end(2, 3)
  expect(script.take().slice(1)).toEqual(['remember v1, not v2', 'launch 3 at 0 from v1'])
})
