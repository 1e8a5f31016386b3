import { describe, expect, test } from 'vitest'
import type { RegisteredWorker } from '../../src/base/members/presence.ts'
import type { WorkerNode } from '../../src/dispatch/ownership/worker-node.ts'
import { assignments, Driver, job, results } from '../support/dispatch-driver.ts'
import { LeaderRig } from '../support/leader-rig.ts'

const LAPSE = { except: [], hasGrace: false }
const LIMITED = { options: { concurrency: 1 }, isInherited: true }
const HELD = [{ backlogId: 'j', items: [[0, 1] as const] }]

/** The worker `w` has one task, and has become absent beside the worker `rival`. */
function absentWith(options: object, isRivalBusy = false) {
  const rig = new LeaderRig()
  rig.link('w')
  rig.add([options])
  rig.link('rival')
  if (isRivalBusy) rig.add([{}, {}])
  rig.tick(1_000)
  rig.step({ type: 'workerUnlinked', workerId: 'w' })
  rig.step({ type: 'workerAbsent', workerId: 'w', isSuspected: false })
  const isKept = () => rig.driver.machine.holdings.ofNode('w').length > 0
  return { rig, isKept }
}

describe('an absent worker', () => {
  test.for([
    ['link', {}, [false, false]],
    ['deadline, with time', { expiresInMs: 2_001 }, [false, false]],
    ['deadline, without time', { expiresInMs: 2_000 }, [true, false]],
    ['lease', { orderKey: 'k' }, [true, false]],
    ['session', { attempts: 1 }, [true, true]],
  ] as const)('keeps a task until its tenure ends: %s', ([, options, kept]) => {
    const { rig, isKept } = absentWith(options)
    const before = isKept()
    rig.step({ type: 'workerLapsed', workerId: 'w', lapse: LAPSE })
    expect([before, isKept()]).toEqual(kept)
  })

  test('costs no attempt when its lease ends', () => {
    const { rig } = absentWith({ orderKey: 'k' })
    rig.step({ type: 'workerLapsed', workerId: 'w', lapse: LAPSE })
    expect(rig.started.map(({ attempt }) => attempt)).toEqual([1, 1])
  })

  test('loses a plain task to a busy worker at once, and a task with a deadline when a slot is free', () => {
    expect(absentWith({}, true).isKept()).toBe(false)
    const { rig, isKept } = absentWith({ expiresInMs: 9_000 }, true)
    expect(isKept()).toBe(true)
    rig.end('succeeded', 100, rig.running[1])
    expect(rig.started.map(({ number }) => number)).toEqual([0, 1, 0])
  })

  test('leaves a new process with its id alone, although its task had waited for a slot', () => {
    const { rig } = absentWith({ expiresInMs: 9_000 }, true)
    rig.kill('w')
    rig.link('w')
    const held = rig.driver.machine.holdings.ofNode('w')
    expect(held).toHaveLength(1)
    rig.end('succeeded')
    expect(rig.driver.machine.holdings.ofNode('w')).toEqual(held)
  })

  test('may still run an at-most-once task that an earlier leader has aborted, after its lease', () => {
    const { rig } = absentWith({ attempts: 1 })
    rig.takeOver()
    rig.step({ type: 'workerLapsed', workerId: 'w', lapse: LAPSE })
    const { holdings } = rig.driver.machine
    expect(holdings.hasLapsed('w', { queue: 'q' })).toBe(true)
    expect(holdings.hasLapsed('w', { queue: 'q', isInherited: true })).toBe(false)
  })

  test('can bring the result of a job after its task has moved, which aborts the second attempt', () => {
    const driver = new Driver()
    driver.link('w')
    const [first] = assignments(driver.load(job('j', 1)))
    driver.link('rival')
    driver.commit(driver.step({ type: 'workerGone', workerId: 'w' }))
    const effects = driver.commit(driver.step(results(first!, '1')))
    expect(effects.filter(({ type }) => type === 'release')).toMatchObject([
      { workerId: 'rival', isLost: true },
    ])
  })
})

describe('a new leader', () => {
  function takeOffice(ids: string[], { presence = {}, loaded = [job('j', 2, LIMITED)] } = {}) {
    const updates: number[] = []
    const driver = new Driver({ reserveFor: (absentees: WorkerNode[]) => updates.push(absentees.length) })
    for (const each of loaded) driver.load(each)
    driver.step({ type: 'registryAwaited' })
    const registered = { slots: 1, tasks: ['tasks#work'], presence } as unknown as RegisteredWorker
    for (const workerId of ids) driver.step({ type: 'workerFound', workerId, registered })
    driver.step({ type: 'registryRead' })
    driver.tick(1_000)
    return { driver, updates }
  }

  test('reserves nothing for the former leader, and then sleeps', () => {
    const { driver, updates } = takeOffice(['former'], { presence: { isLeader: true }, loaded: [] })
    expect([updates, driver.machine.wakeAtMs]).toEqual([[0], Infinity])
  })

  test.for([
    [16, [16, 15]],
    [17, [17]],
  ] as const)(
    'with %i absentees, frees the tasks of a lapsed worker by the next check',
    ([length, atOnce]) => {
      const { driver, updates } = takeOffice(Array.from({ length }, (_, at) => `w${at}`))
      driver.step({ type: 'workerLapsed', workerId: 'w0', lapse: LAPSE })
      expect(updates).toEqual(atOnce)
      driver.tick(500)
      expect(updates).toEqual([length, length - 1])
    },
  )

  test('names the jobs that wait for an absentee', () => {
    const { driver } = takeOffice(['w'])
    const jobs = () => driver.machine.holdings.ofNode('w').flatMap(({ jobId }) => jobId ?? [])
    expect(jobs()).toEqual(['j'])
    driver.step({ type: 'backlogRemoved', backlogId: 'j' })
    expect(jobs()).toEqual([])
  })

  test('refuses the limited task of a worker that had lost its session, since an absentee may have it', () => {
    const { driver } = takeOffice(['w'])
    expect(driver.link('late', { held: HELD })).toMatchObject([
      { type: 'release', indexes: [0], isLost: true },
    ])
  })

  test('keeps a limit reserved until a returning worker has dropped its outdated attempt', () => {
    const { driver, updates } = takeOffice(['a', 'b'])
    driver.link('a', { held: HELD })
    expect(driver.link('b', { held: HELD })).toContainEqual({ type: 'confirmReleases', workerId: 'b' })
    expect(updates).toEqual([2])
    driver.step({ type: 'releasesConfirmed', workerId: 'b' })
    expect(updates).toEqual([2, 0])
  })

  test('gives up the recorded tasks of an earlier process with the same id', () => {
    const driver = new Driver()
    const begun = ['new', 'old'].map((incarnation, at) => ({
      workerId: 'w',
      incarnation,
      items: [[at, 1] as const],
    }))
    driver.load(job('j', 2, { begun }))
    expect([0, 1].map(index => driver.machine.holdings.holds('w', 'j', index))).toEqual([true, false])
  })

  test('waits for no worker if a stopping hub has recorded all queued tasks', () => {
    const rig = new LeaderRig()
    rig.add([{}])
    rig.step({ type: 'registryAwaited', isRecorded: true })
    rig.step({ type: 'workerFound', workerId: 'slow' })
    rig.step({ type: 'registryRead' })
    rig.link('w')
    expect(rig.started).toHaveLength(1)
  })
})
