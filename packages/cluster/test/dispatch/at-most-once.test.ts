import { describe, expect, test } from 'vitest'
import { assignments, Driver, job, results, writes } from '../support/dispatch-driver.ts'
import { LeaderRig } from '../support/leader-rig.ts'

const COUNT = 300
const ALL = Array.from({ length: COUNT }, (_, number) => number)
const sorted = (numbers: number[]): number[] => numbers.sort((a, b) => a - b)

describe.each(['job', 'queue'] as const)('one attempt in a %s', place => {
  /** Short tasks have opened the window of each worker wide. */
  function running(workers: Record<string, { slots: number; isSelf?: boolean }>): LeaderRig {
    const rig = new LeaderRig()
    for (const [workerId, worker] of Object.entries(workers)) rig.link(workerId, worker)
    rig.tick(1_000)
    rig.start(place, COUNT, { attempts: 1 })
    for (let left = 50; left > 0; left--) rig.end('succeeded', 0.1)
    return rig
  }

  test('the death of a worker fails as many tasks as it has slots', () => {
    const rig = running({ w: { slots: 4 } })
    rig.kill('w')
    rig.link('next', { slots: 4 })
    expect(sorted(rig.drain())).toEqual(ALL)
    expect(rig.failed).toBe(4)
  })

  test.each([
    ['its own node', { self: { slots: 4, isSelf: true } }, 4],
    ['two other workers', { v: { slots: 4 }, w: { slots: 3 } }, 7],
  ])('the death of the leader with %s lets no task begin twice', (_with, workers, failed) => {
    const rig = running(workers)
    rig.takeOver()
    rig.takeOver()
    rig.link('next', { slots: 4 })
    rig.tick(2_000)
    expect(sorted(rig.drain())).toEqual(ALL)
    expect(rig.failed).toBe(failed)
  })

  test('a worker that survives its leader keeps its tasks, and a task that never reached it runs', () => {
    const rig = running({ w: { slots: 4 } })
    const [unsent, ...kept] = rig.running
    rig.started.splice(rig.started.indexOf(unsent!), 1)
    rig.takeOver()
    rig.running = kept
    const items = kept.map(({ index, attempt }) => [index, attempt] as const)
    rig.link('w', { slots: 4, held: [{ backlogId: unsent!.assignment.spec.id, items }] })
    rig.tick(2_000)
    expect(sorted(rig.drain())).toEqual(ALL)
    expect(rig.failed).toBe(0)
  })

  test('shares the slots with another queue that has one attempt', () => {
    const rig = running({ w: { slots: 1 } })
    rig.add(Array.from({ length: 20 }, () => ({ queue: 'other', task: 'a', attempts: 1 })))
    for (let left = 20; left > 0; left--) rig.end()
    expect(rig.running).toHaveLength(1)
    expect(rig.started.filter(({ assignment }) => assignment.spec.queue === 'other')).toHaveLength(10)
  })

  test('with a higher priority, leaves no room for other tasks', () => {
    const rig = new LeaderRig()
    rig.start(place, 10, { attempts: 1, priority: 1 })
    rig.add([{ queue: 'other', task: 'a' }])
    rig.link('w', { slots: 2 })
    rig.drain()
    expect(rig.started.findIndex(({ assignment }) => assignment.spec.queue === 'other')).toBe(10)
  })
})

test('one attempt in a job - a slot is free only when its result is durable', () => {
  const driver = new Driver()
  driver.link('w')
  const [first] = assignments(driver.load(job('j', 2, { options: { attempts: 1 } })))
  expect(assignments(driver.step(results(first!, '1')))).toEqual([])
  expect(assignments(driver.step({ type: 'recorded' }))).toMatchObject([{ begun: { items: [[1, 1]] } }])
})

test('one attempt - a returned task leaves the record before its worker may forget it', () => {
  const driver = new Driver()
  driver.link('w')
  const [first] = assignments(driver.load(job('j', 1, { options: { attempts: 1 } })))
  driver.step({ type: 'workerLeaving', workerId: 'w' })
  expect(driver.step(results(first!, 'null', 'returned'))).toMatchObject([
    { type: 'keepBegun', begun: { items: [] } },
    { type: 'release', indexes: [0] },
  ])
})

test.each([
  ['an elected leader', {}, false, 1],
  ['a leader that still reads the registry', {}, true, 0],
  ['a stand-in', { isStandIn: true }, false, 0],
])(
  'one attempt - only a fact fails the task of an unregistered worker: %s',
  (_who, ports, isReading, failed) => {
    const driver = new Driver(ports)
    const begun = [{ workerId: 'former', incarnation: 'first', items: [[0, 1]] as const }]
    driver.load(job('j', 1, { options: { attempts: 1 }, isInherited: true, begun }))
    driver.step({ type: 'registryAwaited' })
    driver.link('w')
    if (!isReading) driver.step({ type: 'registryRead' })
    expect(writes([...driver.tick(5_000), ...driver.tick(5_000)])).toHaveLength(failed)
  },
)
