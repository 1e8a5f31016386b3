import { describe, expect, it } from 'vitest'
import { RunMachine } from '../../src/run/run-machine.ts'
import { NO_ATTEMPT } from '../../src/run/run-events.ts'
import { BLOCKED_MS, RETIRE_MS } from '../../src/run/thread-load.ts'
import { ABORT_GRACE_MS } from '../../src/base/tasks/task-abort.ts'
import { CRASH, RunDriver } from '../support/run-driver.ts'

const effectsOf = (driver: RunDriver, type: string) => driver.effects.filter(effect => effect.type === type)

/** Makes the machine believe that tasks are short, so that it hands out long chunks. */
function withShortTasks(driver: RunDriver): RunDriver {
  for (let i = 0; i < 100; i++) driver.finish(driver.add(1)[0]!)
  return driver
}

describe('run machine, with a thread for each slot', () => {
  it('timeout - aborts the attempt, and ends its thread after the grace period', () => {
    const driver = new RunDriver(1)
    const [attempt] = driver.add(1, { timeoutMs: 500 })
    driver.pass(499)
    expect(effectsOf(driver, 'abort')).toEqual([])
    driver.pass(101)
    expect(effectsOf(driver, 'abort')).toMatchObject([{ id: attempt!.id, reason: 'timeout' }])
    driver.pass(ABORT_GRACE_MS - 200)
    expect(driver.ended).toEqual([])
    driver.pass(300)
    expect(driver.endOf(attempt!)).toBe('TaskTimeoutError')
    expect(driver.threads.map(({ id }) => id)).toEqual([2])
  })

  it('timeout - an attempt that ends in the grace period has failed, and keeps its thread', () => {
    const driver = new RunDriver(1)
    const [attempt] = driver.add(1, { timeoutMs: 500 })
    driver.pass(1_000)
    driver.finish(attempt!)
    driver.pass(60_000)
    expect(driver.endOf(attempt!)).toBe('TaskTimeoutError')
    expect(effectsOf(driver, 'endThread')).toEqual([])
    expect(driver.machine.wakeAtMs).toBeUndefined()
  })

  it('timeout - does not run while no thread can load its modules', () => {
    const driver = new RunDriver(1)
    driver.canLoad = false
    driver.crash(driver.threads[0]!, { failure: CRASH, culprit: undefined })
    const [attempt] = driver.add(1, { timeoutMs: 100 })
    driver.pass(199)
    driver.canLoad = true
    driver.pass(2)
    driver.finish(attempt!)
    expect(driver.endOf(attempt!)).toBe('succeeded')
  })

  it('timeout - ends the programs of the attempt, and no others', () => {
    const driver = new RunDriver(2)
    const attempts = [...driver.add(1, { timeoutMs: 500 }), ...driver.add(1)]
    for (const each of attempts)
      driver.step({ type: 'programStarted', thread: driver.threadOf(each)!.id, id: each.id })
    driver.pass(2_000)
    driver.finish(attempts[1]!)
    expect(effectsOf(driver, 'endPrograms')).toMatchObject(
      [false, true].map(isUrgent => ({ id: attempts[0]!.id, isUrgent })),
    )
  })

  it('long task - other threads run the tasks behind it', () => {
    const driver = withShortTasks(new RunDriver(2))
    const [long, ...others] = driver.add(6)
    for (let round = 0; round < 5; round++) {
      for (const attempt of others) if (driver.threadOf(attempt)) driver.finish(attempt)
      driver.pass(100)
    }
    expect(others.map(each => driver.endOf(each))).toEqual(others.map(() => 'succeeded'))
    expect(driver.threadOf(long!)).toBeDefined()
  })

  it('recall - returns what waits behind a long task, but only of the named owners', () => {
    const driver = withShortTasks(new RunDriver(1))
    const attempts = [...driver.add(3), ...driver.add(1, { ownerId: 'other' })]
    driver.pass(300)
    driver.step({ type: 'recall', ownerIds: ['job'] })
    expect(attempts.map(each => driver.endOf(each))).toEqual([undefined, 'returned', 'returned', undefined])
  })

  it('priority - overtakes the waiting attempts', () => {
    const driver = new RunDriver(1)
    const [first] = driver.add(2)
    const [urgent] = driver.add(1, { priority: 1 })
    driver.finish(first!)
    expect(driver.threadOf(urgent!)).toBeDefined()
  })

  it('calls - use idle threads, and get further threads while all slots are busy', () => {
    const driver = new RunDriver(1)
    driver.finish(driver.add(1, { lane: 'call' })[0]!)
    expect(driver.threads).toHaveLength(1)
    driver.add(5)
    const calls = [1, 2, 3].flatMap(() => driver.add(1, { lane: 'call' }))
    expect(calls.map(call => driver.threadOf(call) !== undefined)).toEqual([true, true, false])
  })

  it('cancelled attempts - are aborted or never begin', () => {
    const driver = withShortTasks(new RunDriver(1))
    const attempts = driver.add(3)
    driver.step({ type: 'cancel', ids: attempts.slice(0, 2).map(({ id }) => id) })
    driver.pass(ABORT_GRACE_MS + 100)
    expect(driver.threads.flatMap(({ running }) => running)).toEqual([attempts[2]])
  })

  it('exit by a task that has ended - costs the running attempt nothing', () => {
    const driver = new RunDriver(1)
    const [careless, careful] = driver.add(2)
    driver.finish(careless!)
    driver.crash(driver.threads[0]!, { failure: CRASH, culprit: careless!.id })
    driver.finish(careful!)
    expect(driver.endOf(careful!)).toBe('succeeded')
    expect(driver.threads).toHaveLength(1)
  })

  it('thread that a finished task blocks - is replaced, and its attempts run elsewhere', () => {
    const driver = withShortTasks(new RunDriver(1))
    driver.threads[0]!.holder = NO_ATTEMPT
    const [attempt] = driver.add(1, { timeoutMs: 500 })
    driver.pass(1_200)
    driver.finish(attempt!)
    expect(driver.endOf(attempt!)).toBe('succeeded')
    driver.pass(BLOCKED_MS)
    expect(driver.threads.map(({ id }) => id)).toEqual([2])
  })

  it('modules that no thread can load - return the attempts after a few tries, until a thread loads', () => {
    const driver = new RunDriver(1)
    driver.canLoad = false
    driver.crash(driver.threads[0]!, { failure: CRASH, culprit: undefined })
    const [attempt] = driver.add(1)
    driver.pass(60_000)
    expect(driver.endOf(attempt!)).toBe('returned')
    expect(effectsOf(driver, 'startThread').length).toBeLessThan(15)
    driver.canLoad = true
    driver.pass(60_000)
    expect(effectsOf(driver, 'usability')).toMatchObject([{ isUsable: false }, { isUsable: true }])
  })

  it('a lost thread that cannot be replaced - lets the other threads finish only their running attempts', () => {
    const driver = withShortTasks(new RunDriver(2))
    driver.canLoad = false
    driver.crash(driver.threads[1]!, { failure: CRASH, culprit: undefined })
    const attempts = driver.add(3)
    driver.pass(60_000)
    driver.finish(attempts[0]!)
    attempts.push(...driver.add(1))
    expect(attempts.map(each => driver.endOf(each))).toEqual([
      'succeeded',
      'returned',
      'returned',
      'returned',
    ])
  })

  it('a lost thread for calls - is tried again although no call waits', () => {
    const driver = new RunDriver(1)
    driver.add(1)
    const [call] = driver.add(1, { lane: 'call' })
    driver.canLoad = false
    driver.crash(driver.threadOf(call!)!, { failure: CRASH, culprit: call!.id })
    driver.add(1, { lane: 'call' })
    driver.pass(60_000)
    driver.canLoad = true
    driver.pass(60_000)
    expect(effectsOf(driver, 'usability')).toMatchObject([{ isUsable: false }, { isUsable: true }])
  })

  it.each([{ canLoad: false }, { hangsInLoad: true }])(
    'an additional thread with %j - leaves the node usable',
    fault => {
      const driver = Object.assign(new RunDriver(1), fault)
      const attempts = [...driver.add(1), ...driver.add(1, { lane: 'call' })]
      driver.pass(120_000)
      for (const attempt of attempts) driver.finish(attempt)
      expect(effectsOf(driver, 'usability')).toEqual([])
    },
  )

  it('a hanging load - returns the attempts after 30 s, until it ends', () => {
    const driver = new RunDriver(1)
    driver.hangsInLoad = true
    driver.crash(driver.threads[0]!, undefined)
    const [attempt] = driver.add(1)
    driver.pass(29_999)
    expect(driver.endOf(attempt!)).toBeUndefined()
    driver.pass(1)
    expect(driver.endOf(attempt!)).toBe('returned')
    driver.step({ type: 'threadLoaded', thread: driver.threads[0]!.id })
    expect(effectsOf(driver, 'usability')).toMatchObject([{ isUsable: false }, { isUsable: true }])
  })

  it('a slow first load - has no timeout, and gives later loads ten times as long', () => {
    const machine = new RunMachine({ slots: { assigned: 2, call: 0, lent: 0 } })
    machine.step({ type: 'start', nowMs: 0 })
    expect(machine.wakeAtMs).toBeUndefined()
    machine.step({ type: 'threadLoaded', thread: 1, nowMs: 40_000 })
    expect(machine.wakeAtMs).toBe(440_000)
  })

  it('leaving - returns what has not begun, and then what takes too long', () => {
    const driver = withShortTasks(new RunDriver(1))
    const attempts = driver.add(2)
    driver.step({ type: 'leave', withinMs: 5_000 })
    attempts.push(...driver.add(1))
    expect(attempts.map(each => driver.endOf(each))).toEqual([undefined, 'returned', 'returned'])
    driver.pass(5_000)
    expect(effectsOf(driver, 'abort')).toMatchObject([{ reason: 'leaving' }])
    driver.pass(ABORT_GRACE_MS + 100)
    expect(driver.endOf(attempts[0]!)).toBe('returned')
    expect(driver.effects.at(-1)).toEqual({ type: 'drained' })
    expect(driver.threads).toEqual([])
  })
})

describe('run machine, with shared threads', () => {
  it('slots - are spread over the threads', () => {
    const driver = new RunDriver(100, 2)
    const [first] = driver.add(150)
    expect(driver.threads.map(({ running }) => running.length)).toEqual([50, 50])
    driver.finish(first!)
    expect(driver.machine.inspect()).toEqual({ busySlots: 100, queued: 49, threads: 2 })
  })

  it('attempt that ignores its timeout - ends only when it has stopped, and its neighbours can finish first', () => {
    const driver = new RunDriver(10, 1)
    const [stuck] = driver.add(1, { timeoutMs: 100 })
    const [neighbour] = driver.add(1)
    driver.pass(2_000)
    const [later] = driver.add(1)
    expect(driver.threadOf(later!)).not.toBe(driver.threadOf(stuck!))
    expect(driver.ended).toEqual([])
    driver.finish(neighbour!)
    driver.pass(100)
    expect([stuck!, neighbour!].map(each => driver.endOf(each))).toEqual(['TaskTimeoutError', 'succeeded'])
  })

  it('long neighbour of a stuck attempt - runs again where no new attempt can disturb it', () => {
    const driver = new RunDriver(10, 1)
    const [long] = driver.add(1)
    driver.add(1, { timeoutMs: 100 })
    driver.pass(2_000 + RETIRE_MS)
    const thread = driver.threadOf(long!)!
    driver.add(1, { timeoutMs: 100 })
    driver.pass(60_000)
    expect(driver.threadOf(long!)).toBe(thread)
    driver.finish(long!)
    expect(driver.endOf(long!)).toBe('succeeded')
    expect(driver.threads).toHaveLength(1)
  })

  it('endless loop - fails at its timeout, and neighbours with a shorter timeout lose nothing', () => {
    const driver = new RunDriver(10, 1)
    const [loop] = driver.add(1, { timeoutMs: 3_000 })
    const neighbours = driver.add(3, { timeoutMs: 500 })
    driver.threads[0]!.holder = loop!.id
    while (driver.ended.length === 0) driver.pass(50)
    for (const neighbour of neighbours) driver.finish(neighbour)
    expect([loop!, ...neighbours].map(each => driver.endOf(each))).toEqual([
      'TaskTimeoutError',
      'succeeded',
      'succeeded',
      'succeeded',
    ])
  })

  it('long computation without a timeout - moves to a thread of its own', () => {
    const driver = new RunDriver(10, 1)
    const [busy, ...neighbours] = driver.add(3)
    driver.threads[0]!.holder = busy!.id
    driver.pass(BLOCKED_MS + 200)
    expect(driver.threadOf(busy!)).toMatchObject({ isShared: false, running: [busy] })
    expect(driver.threadOf(neighbours[0]!)!.running).toEqual(neighbours)
    expect(driver.ended).toEqual([])
  })

  it('full heap - only the attempt that fills it alone fails', () => {
    const driver = new RunDriver(100, 1)
    const attempts = driver.add(100)
    const culprit = attempts[37]!
    let crashes = 0
    for (; driver.endOf(culprit) === undefined; crashes++) {
      driver.crash(driver.threadOf(culprit)!, { failure: CRASH, culprit: undefined })
      for (const other of attempts)
        if (driver.threadOf(other) && driver.threadOf(other) !== driver.threadOf(culprit))
          driver.finish(other)
    }
    expect(crashes).toBeLessThanOrEqual(5)
    expect(attempts.filter(each => driver.endOf(each) !== 'succeeded')).toEqual([culprit])
    expect(driver.threads).toHaveLength(1)
  })

  it('many attempts that all crash - never have more than a few threads', () => {
    const driver = new RunDriver(100, 1)
    driver.add(100)
    while (driver.ended.length < 100) {
      driver.crash(
        driver.threads.find(({ running }) => running.length > 0)!,
        { failure: CRASH, culprit: undefined },
      )
      expect(driver.threads.length).toBeLessThanOrEqual(9)
    }
    expect(new Set(driver.ended.map(({ attempt }) => attempt)).size).toBe(100)
  })
})
