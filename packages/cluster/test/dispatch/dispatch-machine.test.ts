import { describe, expect, it } from 'vitest'
import { MAX_SEGMENT_BYTES, MAX_VALUE_BYTES } from '../../src/base/znodes/segment.ts'
import { SELF_AFTER_MS } from '../../src/dispatch/assignment/suitability.ts'
import { TaskState } from '../../src/jobs/task-states.ts'
import {
  assignments,
  Driver,
  job,
  results,
  writes,
  type Effect,
  type Event,
} from '../support/dispatch-driver.ts'

const BEGUN = { workerId: 'old', incarnation: "old's first life", items: [[0, 1] as const] }
const RETURNED: Event = {
  type: 'results',
  workerId: 'old',
  backlogId: 'j',
  results: [{ index: 0, attempt: 1, end: 'returned', runMs: 0, json: 'null' }],
}

/** The earlier leader `old` holds the first of two tasks, and takes no more. */
function afterEarlierLeader(): Driver {
  const driver = new Driver()
  driver.load(job('j', 2, { begun: [BEGUN] }))
  driver.link('old', { tasks: [], held: [{ backlogId: 'j', items: BEGUN.items }] })
  return driver
}

/** Two tasks that were lost with a worker, have one attempt left, and now run on worker `w2`. They were assigned one by one. */
function twoSuspects(): Driver {
  const driver = new Driver()
  driver.link('w1', { slots: 4 })
  driver.load(job('j', 2, { options: { attempts: 2 } }))
  driver.step({ type: 'workerGone', workerId: 'w1' })
  driver.step({ type: 'recorded' })
  const assigned = assignments(driver.link('w2', { slots: 4 }))
  for (let second = 0; second < 60; second++) assigned.push(...assignments(driver.tick(1_000)))
  expect(assigned.map(({ items }) => items.length)).toEqual([1, 1])
  return driver
}

describe('dispatch machine', () => {
  it('unconfirmed write - the leader stops assigning tasks', { tags: ['ci'] }, () => {
    const driver = new Driver()
    driver.link('w')
    let effects = driver.load(job('j', 1_000_000))
    let handedOut = 0
    for (let next = assignments(effects)[0]; next !== undefined; next = assignments(effects)[0]) {
      handedOut += next.items.length
      effects = driver.step(results(next, JSON.stringify('x'.repeat(1_000))))
    }
    expect(handedOut).toBeLessThan(100_000)
    const more = driver.step({ type: 'recorded' })
    expect(writes(more).length).toBe(1)
  })

  it('many small jobs - are written in transactions of limited size', () => {
    const driver = new Driver()
    driver.isChecking = false
    // While the first write is in flight, all other results gather.
    const jobs = Array.from({ length: 3_000 }, (_, i) => `job-${i}`)
    let effects: readonly Effect[] = []
    for (const jobId of jobs) effects = [...effects, ...driver.load(job(jobId, 0))]
    const sizes: number[] = []
    for (let write = writes(effects)[0]; write !== undefined; write = writes(effects)[0]) {
      sizes.push(write.writes.length)
      effects = driver.step({ type: 'recorded' })
    }
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(jobs.length)
    expect(Math.max(...sizes) * 1_024).toBeLessThanOrEqual(MAX_SEGMENT_BYTES)
  })

  it('result that a new link repeats - is released only when it is durable', () => {
    const driver = new Driver()
    driver.link('w')
    const [assigned] = assignments(driver.load(job('j', 1)))
    driver.step(results(assigned!, '1'))
    driver.step({ type: 'workerUnlinked', workerId: 'w' })
    driver.link('w', { held: [{ backlogId: 'j', items: [[0, 1]] }] })
    expect(driver.step(results(assigned!, '1'))).toEqual([])
    expect(driver.step({ type: 'recorded' })).toEqual([
      { type: 'release', workerId: 'w', backlogId: 'j', indexes: [0] },
    ])
  })

  it('oversized result - the task fails with an error that names the limit', () => {
    const driver = new Driver()
    driver.link('w')
    const [assigned] = assignments(driver.load(job('j', 1)))
    const [write] = writes(
      driver.step(results(assigned!, JSON.stringify('x'.repeat(MAX_VALUE_BYTES + 5_000)))),
    )
    expect(write!.writes[0]!.segment!.lines[0]).toContain('ResultTooLargeError')
    expect(write!.writes[0]!.end).toMatchObject({ succeeded: 0, failed: 1 })
  })

  it('the leader is the only node with a task - it runs the job itself after a second', () => {
    const driver = new Driver()
    driver.link('other', { tasks: ['tasks#else'] })
    driver.link('self', { isSelf: true })
    expect(assignments(driver.load(job('j', 1)))).toEqual([])
    expect(assignments(driver.tick(SELF_AFTER_MS - 1))).toEqual([])
    const [assigned] = assignments(driver.tick(1))
    expect(assigned).toMatchObject({ workerId: 'self', begun: { workerId: 'self', items: [[0, 1]] } })
  })

  it('the leader has long been the only node - it begins a new job at once, until another node joins', () => {
    const driver = new Driver()
    driver.link('self', { isSelf: true })
    driver.tick(SELF_AFTER_MS)
    const load = (jobId: string): ReturnType<typeof assignments> => assignments(driver.load(job(jobId, 1)))
    expect(load('first')).toMatchObject([{ workerId: 'self' }])
    driver.link('other', { tasks: ['tasks#else'] })
    expect(load('second')).toEqual([])
  })

  it(
    "results that come one by one from the leader's own node - do not each write the list of its tasks",
    { tags: ['ci'] },
    () => {
      const driver = new Driver()
      driver.isChecking = false
      driver.link('self', { isSelf: true })
      driver.tick(SELF_AFTER_MS)
      const assigned = assignments(driver.load(job('j', 5_000)))
      for (const each of assigned)
        for (const item of each.items)
          assigned.push(...assignments(driver.commit(driver.step(results({ ...each, items: [item] }, '1')))))
      expect(assigned.flatMap(({ items }) => items)).toHaveLength(5_000)
      expect(assigned.reduce((sum, { begun }) => sum + begun!.items.length, 0)).toBeLessThan(10 * 5_000)
    },
  )

  it('long tasks after short ones - leave work for a worker that joins later', () => {
    const driver = new Driver()
    driver.link('w1')
    let [next] = assignments(driver.load(job('short', 1_000)))
    while (next !== undefined) next = assignments(driver.step(results(next, '1')))[0]
    driver.load(job('long', 12))
    expect(assignments(driver.link('w2'))).toMatchObject([{ workerId: 'w2', spec: { id: 'long' } }])
  })

  it('suspect that succeeded - blocks no other task', () => {
    const driver = new Driver()
    driver.link('w1')
    driver.load(job('j', 2, { options: { attempts: 2 } }))
    driver.link('w2')
    // The leader gives up the worker with the first task, but the worker returns with the result.
    driver.step({ type: 'workerGone', workerId: 'w1' })
    driver.link('w1', { held: [{ backlogId: 'j', items: [[0, 1]] }] })
    const inFlight = driver.machine.inspect().workers.map(({ inFlight: count }) => count)
    expect(inFlight.some(count => count > 0)).toBe(true)
    let effects: readonly Effect[] = []
    for (const index of [0, 1]) {
      const done = [{ index, attempt: 1, end: 'succeeded' as const, runMs: 1, json: '1' }]
      effects = [
        ...effects,
        ...driver.step({ type: 'results', workerId: 'w1', backlogId: 'j', results: done }),
      ]
    }
    driver.step({ type: 'recorded' })
    expect(driver.machine.inspect().backlogs.every(({ pending }) => pending === 0)).toBe(true)
  })

  it('suspect that never ends - delays the others, but does not block them', () => {
    const driver = twoSuspects()
    const third = driver.load(job('other', 1))
    expect(assignments(third)).toMatchObject([{ spec: { id: 'other' } }])
  })

  it('suspects that were lost together - only the one that dies alone fails', () => {
    const driver = twoSuspects()
    // Either of them can be the cause.
    const [losses] = writes(driver.step({ type: 'workerGone', workerId: 'w2' }))
    expect(losses!.writes).toMatchObject([
      {
        segment: undefined,
        pages: [
          {
            rows: [
              [0, 1, 0, 1],
              [1, 1, 0, 1],
            ],
          },
        ],
      },
    ])
    driver.step({ type: 'recorded' })
    const alone = assignments(driver.link('w3', { slots: 4 }))
    expect(alone.map(({ items }) => items.length)).toEqual([1])
    const [write] = writes(driver.step({ type: 'workerGone', workerId: 'w3' }))
    expect(write!.writes[0]!.segment!.lines).toEqual([expect.stringContaining('WorkerLostError')])
    const [innocent] = assignments(driver.link('w4'))
    const [end] = writes([...driver.step({ type: 'recorded' }), ...driver.step(results(innocent!, '1'))])
    expect(end!.writes[0]!.end).toMatchObject({ succeeded: 1, failed: 1 })
  })

  it('tasks that an earlier leader had begun - wait while that leader may link as a worker', () => {
    const back = new Driver()
    back.link('w')
    expect(assignments(back.load(job('j', 1, { begun: [BEGUN], options: { attempts: 1 } })))).toEqual([])
    back.link('old', { held: [{ backlogId: 'j', items: [[0, 1]] }] })
    const done = [{ index: 0, attempt: 1, end: 'succeeded' as const, runMs: 1, json: '7' }]
    const [write] = writes(back.step({ type: 'results', workerId: 'old', backlogId: 'j', results: done }))
    expect(write!.writes[0]!.end).toMatchObject({ succeeded: 1, failed: 0 })
  })

  it.each([
    ['does not come back', (driver: Driver) => driver.tick(10_000)],
    ['comes back as another process', (driver: Driver) => driver.link('old', { incarnation: 'second life' })],
  ])('tasks that an earlier leader had begun - are lost with it when it %s', (_how, happens) => {
    const driver = new Driver()
    driver.load(job('j', 1, { begun: [BEGUN], options: { attempts: 1 } }))
    driver.step({ type: 'workerFound', workerId: 'self' })
    const [write] = writes(happens(driver))
    expect(write!.writes[0]!.segment!.lines[0]).toContain('WorkerLostError')
  })

  it('tasks that an earlier leader has returned - keep their attempt when the leader changes again', () => {
    const second = afterEarlierLeader()
    const begun = second.step(RETURNED).find(effect => effect.type === 'keepBegun')?.begun ?? BEGUN
    const third = new Driver()
    third.load(job('j', 1, { begun: [begun], options: { attempts: 1 } }))
    expect(writes(third.tick(10_000))).toEqual([])
    expect(assignments(third.link('w'))).toMatchObject([{ items: [[0, 1]] }])
  })

  it('tasks that an earlier leader had begun - are not given up while the new leader still loads its backlogs', () => {
    const driver = new Driver()
    driver.load(job('j', 1, { begun: [BEGUN], options: { attempts: 1 } }))
    expect(driver.tick(10_000)).toEqual([])
    driver.step({ type: 'workerFound', workerId: 'old' })
    expect(writes(driver.tick(1_999))).toEqual([])
  })

  it('new leader - assigns nothing until the workers that it found have reported their tasks', () => {
    const driver = new Driver()
    driver.load(job('j', 2))
    for (const workerId of ['a', 'b', 'dead']) driver.step({ type: 'workerFound', workerId })
    expect(assignments(driver.link('a'))).toEqual([])
    expect(assignments(driver.link('b', { held: [{ backlogId: 'j', items: [[0, 1]] }] }))).toEqual([])
    const effects = driver.step({ type: 'connectFailed', workerId: 'dead' })
    expect(assignments(effects)).toMatchObject([{ workerId: 'a', items: [[1, 1]] }])
  })

  it('new leader - waits at most a second for a worker that does not answer', () => {
    const driver = new Driver()
    driver.load(job('j', 1))
    driver.step({ type: 'workerFound', workerId: 'silent' })
    expect(assignments(driver.link('a'))).toEqual([])
    expect(assignments(driver.tick(1_000))).toMatchObject([{ workerId: 'a' }])
  })

  it('leaving worker - gets no more tasks, and returned tasks keep their attempts', () => {
    const driver = new Driver()
    driver.link('a')
    const [assigned] = assignments(driver.load(job('j', 1)))
    expect(driver.step({ type: 'workerLeaving', workerId: 'a' })).toEqual([
      { type: 'dismiss', workerId: 'a' },
    ])
    expect(driver.step(results(assigned!, 'null', 'returned'))).toEqual([
      { type: 'release', workerId: 'a', backlogId: 'j', indexes: [0] },
    ])
    expect(assignments(driver.link('b'))).toMatchObject([{ workerId: 'b', items: [[0, 1]] }])
  })

  it('static distribution - each worker gets its share once, and a dead worker loses its share', () => {
    const driver = new Driver()
    driver.link('a')
    driver.link('b')
    driver.load(job('j', 5, { options: { distribution: 'static' } }))
    const shares = assignments(driver.tick(1_000))
    expect(shares.map(({ items }) => items.map(([index]) => index))).toEqual([
      [0, 2, 4],
      [1, 3],
    ])
    expect(assignments(driver.link('late'))).toEqual([])
    const [lost] = writes(driver.step({ type: 'workerGone', workerId: 'b' }))
    expect(lost!.writes[0]!.segment!.lines.toSorted()).toMatchObject([
      expect.stringContaining('[1,1,1,"b",{"name":"WorkerLostError"'),
      expect.stringContaining('[3,1,1,"b"'),
    ])
    driver.step(results(shares[0]!, '1'))
    const [last] = writes(driver.step({ type: 'recorded' }))
    expect(last!.writes[0]!.end).toMatchObject({ succeeded: 3, failed: 2 })
  })

  it('static distribution - the next leader hands out nothing again', () => {
    const driver = new Driver()
    const ends = Uint8Array.of(TaskState.succeeded, 0, 0)
    const loaded = job('j', 3, { options: { distribution: 'static' }, ends })
    driver.load(loaded)
    driver.link('a', { held: [{ backlogId: 'j', items: [[1, 1]] }] })
    const effects = driver.tick(1_000)
    expect(assignments(effects)).toEqual([])
    expect(writes(effects)[0]!.writes[0]!.segment!.lines).toEqual([expect.stringContaining('[2,1,')])
  })

  it('dropped job - every worker drops it, even without tasks in flight', () => {
    const driver = new Driver()
    driver.link('w1')
    driver.link('w2')
    driver.load(job('j', 1))
    const dropped = driver
      .step({ type: 'backlogRemoved', backlogId: 'j' })
      .filter(({ type }) => type === 'drop')
    expect(dropped.length).toBe(2)
  })
})
