import type { ShardsReport } from '@conclave/core'
import { expect, test } from 'vitest'
import { CANDIDACY_TIMEOUT_MS } from '../../src/machines/leader-trial.ts'
import { releaseAt, Script } from './script.ts'

const DONE = ['answer r', 'settled r']
const failed = (reason: string): string =>
  `answer r the restart has stopped, because the new replica 0 has failed: ${reason}`

function serve(script: Script, id: number, fields: Partial<ShardsReport> = {}): void {
  const shards = { type: 'shards', path: '/s', serviceName: 'shop', member: `m${id}` } as const
  const served = fields.isLoading || fields.areAllFailing ? 0 : (fields.assigned ?? 0)
  script.report(id, {
    ...shards,
    version: 1,
    assigned: 0,
    served,
    isLoading: false,
    areAllFailing: false,
    ...fields,
  })
}

/** Replica 1 has been asked to pass its four shards to replica 2. */
function inTrial(settings = {}): Script {
  const script = Script.with(1, settings)
  serve(script, 1, { assigned: 4 })
  script.disk = releaseAt('v2')
  script.restart()
  script.bringUp(2)
  script.take()
  serve(script, 2)
  expect(script.take()).toEqual(['handOver 1 of /s to m2'])
  return script
}

test('shard trial - the old replica stays until its successor has seen and loaded the shards', () => {
  const script = inTrial()
  serve(script, 1, { version: 2 })
  serve(script, 2, { version: 2, assigned: 4, isLoading: true })
  expect([script.take(), script.states]).toEqual([[], ['1 ready', '2 trial']])
  serve(script, 2, { version: 2, assigned: 4 })
  script.end(1)
  expect(script.take()).toEqual(['drain 1', ...DONE])
})

test.each<[string, (script: Script) => void]>([
  ['in the service shop, it threw', script => serve(script, 2, { failure: 'it threw' })],
  [
    'it can load none of its shards of shop',
    script => serve(script, 2, { version: 2, assigned: 4, areAllFailing: true }),
  ],
  [
    'it has not loaded its shards of shop in time',
    script => script.wait(script.machine.table.startTimeout.ms),
  ],
  [
    'its serve of /s has rejected with UsageError',
    script => script.report(2, { type: 'shardsEnded', path: '/s', error: 'UsageError' }),
  ],
])('shard trial - the old replica survives if %s', (reason, fail) => {
  const script = inTrial()
  serve(script, 1, { version: 2 })
  fail(script)
  expect(script.take().sort()).toEqual([failed(reason), 'drain 2'])
  expect(script.states).toEqual(['1 ready', '2 draining'])
})

test('shard trial - a crash of the old replica after a failed trial is still a failure', () => {
  const script = inTrial()
  serve(script, 2, { failure: 'it threw' })
  script.end(2)
  script.end(1, 1)
  expect(script.views.health(0)).toMatchObject({ failures: 1 })
})

test('shard trial - a new version without shards passes with a warning', () => {
  const script = Script.with(1)
  serve(script, 1, { assigned: 4 })
  script.restart()
  script.bringUp(2)
  script.wait(script.machine.table.startTimeout.ms)
  script.end(1)
  expect(script.take().at(-1)).toBe('settled r the new version does not serve the shards of shop')
})

test('shard trial - without an overlap, the restart waits for the loads', () => {
  const script = Script.with(1, { overlap: false })
  script.restart()
  script.end(1)
  serve(script, 2, { isLoading: true })
  script.bringUp(2)
  expect(script.take()).toEqual(['drain 1', 'launch 2 at 0'])
  serve(script, 2, { assigned: 4 })
  expect(script.take()).toEqual(DONE)
})

test.each([true, false])(
  'shard trial - a successor that serves late has its trial (overlap: %s)',
  overlap => {
    const script = Script.with(1, { overlap })
    serve(script, 1, { assigned: 4 })
    script.restart()
    if (!overlap) script.end(1)
    script.bringUp(2)
    script.take()
    script.wait(2 * CANDIDACY_TIMEOUT_MS)
    expect(script.take()).toEqual([])
    serve(script, 2, { failure: 'it threw' })
    expect(script.take()).toContain(failed('in the service shop, it threw'))
  },
)

test('shard trial - a successor fails if it calls shards, but never serve', () => {
  const script = Script.with(1)
  serve(script, 1, { assigned: 4 })
  script.restart()
  script.report(2, { type: 'shardsDeclared', path: '/s' })
  script.bringUp(2)
  script.wait(script.machine.table.startTimeout.ms)
  expect(script.take()).toContain(failed('it has not called serve for the shards of shop in time'))
  expect(script.states).toEqual(['1 ready', '2 draining'])
})

test('shard trial - without an overlap, no second replica stops before the first successor has loaded its share', () => {
  const script = Script.with(2, { overlap: false })
  for (const id of [1, 2]) serve(script, id, { assigned: 2 })
  script.restart()
  script.end(1)
  serve(script, 3, { lacksShare: true })
  script.bringUp(3)
  expect(script.take()).toEqual(['drain 1', 'launch 3 at 0', 'handOver 3 of /s to m3'])
  serve(script, 3, { assigned: 2, isLoading: true })
  expect(script.take()).toEqual([])
  serve(script, 3, { assigned: 2 })
  expect(script.take()).toEqual(['drain 2'])
})

test('shard trial - a restart begins with a replica that has failed to load a shard', () => {
  const script = Script.with(2, { overlap: false })
  serve(script, 2, { failure: 'it threw' })
  script.restart()
  expect(script.take()).toEqual(['drain 2'])
})

test('shard trial - a shard that fails does not stop a rollback', () => {
  const script = inTrial({ rollback: true })
  serve(script, 1, { version: 2 })
  serve(script, 2, { version: 2, assigned: 4 })
  serve(script, 2, { version: 2, assigned: 4, failure: 'it threw' })
  script.end(1)
  expect(script.take()).toContain('launch 3 at 0 from v1')
  script.bringUp(3)
  serve(script, 3, { version: 3, assigned: 4, areAllFailing: true, failure: 'it threw' })
  serve(script, 2, { version: 3 })
  expect([script.take(), script.states]).toEqual([
    ['handOver 2 of /s to m3', 'drain 2'],
    ['2 draining', '3 ready'],
  ])
})

const LATE = failed('it has not loaded its shards of shop in time')

test.each<[string, number, Partial<ShardsReport>]>([
  ['all are on their way back', 2, { version: 3, served: 0 }],
  ['some are on their way back', 2, { version: 3, assigned: 2, served: 2 }],
  ['a third replica has got them all', 3, { version: 3, served: 0 }],
  ['it fails to load a shard that was served', 2, { version: 2, assigned: 4, served: 3 }],
])('shard trial - a successor that loads nothing more still fails if %s', (_, version, report) => {
  const script = inTrial()
  serve(script, 2, { version: 2, assigned: 4, served: 0, isLoading: true })
  serve(script, 1, { version })
  serve(script, 2, report)
  expect(script.take()).toEqual([])
  script.wait(script.machine.table.startTimeout.ms)
  expect(script.take().sort()).toEqual([LATE, 'drain 2'])
})

test('shard trial - rebalancing may give some of the shards to a third replica', () => {
  const script = inTrial()
  serve(script, 2, { version: 3, assigned: 2, served: 2 })
  serve(script, 1, { version: 3 })
  expect(script.take()).toEqual(['drain 1'])
})

test('shard trial - a shard that the old replica did not serve may fail again', () => {
  const script = inTrial()
  serve(script, 1, { assigned: 4, served: 3 })
  serve(script, 2, { version: 2, assigned: 4, served: 3 })
  serve(script, 1, { version: 2 })
  expect(script.take()).toEqual(['drain 1'])
})

test('shard trial - each further shard restarts the timeout, but a shard that returns does not', () => {
  const script = inTrial()
  const timeoutMs = script.machine.table.startTimeout.ms
  const step = (served: number): void => {
    script.wait(timeoutMs - 1)
    serve(script, 2, { version: 2, assigned: 4, served, isLoading: true })
  }
  for (const served of [1, 2, 3, 2]) step(served)
  serve(script, 2, { version: 2, assigned: 4, served: 3, isLoading: true })
  expect(script.take()).toEqual([])
  script.wait(1)
  expect(script.take().sort()).toEqual([LATE, 'drain 2'])
})

test.each([
  [0, LATE],
  [1, 'drain 2'],
])(
  'shard trial - without an overlap, a successor stays below its share with %i shards',
  (served, outcome) => {
    const script = Script.with(2, { overlap: false })
    for (const id of [1, 2]) serve(script, id, { assigned: 4 })
    script.restart()
    script.end(1)
    serve(script, 3, { assigned: served, served, lacksShare: true })
    script.bringUp(3)
    expect(script.take()).not.toContain(outcome)
    script.wait(script.machine.table.startTimeout.ms)
    expect(script.take()).toContain(outcome)
  },
)
