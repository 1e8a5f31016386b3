import { expect, test } from 'vitest'
import { MAX_TARGETS } from '../src/reach/reach-record.ts'
import { MAX_VOLUNTEERS, MAX_WITNESSES, WitnessMachine } from '../src/reach/witness-machine.ts'

const recordOf = (machine: string, ...unreached: string[]) => ({ machine, reached: [], unreached })
const recordsOf = (count: number, prefix: string, ...unreached: string[]) =>
  Array.from({ length: count }, (_, index) => recordOf(prefix + index, ...unreached))

/** The witness of the machine `m`. Its record appears as soon as it wants one. */
function witness(instances = ['a:1', 'b:1']) {
  const machine = new WitnessMachine('m')
  const scene = {
    hasDoubt: false,
    others: [] as ReturnType<typeof recordOf>[],
    blocked: new Set<string>(),
    instances,
  }
  let nowMs = 0
  const run = (durationMs: number): string[] =>
    Array.from({ length: durationMs / 500 }, () => {
      const { record } = machine
      const records = [scene.others, record ?? []].flat()
      nowMs += 500
      const tick = { ...scene, nowMs, records, isWitness: record !== undefined, leader: 'a:1' }
      return machine.step({ type: 'ticked', ...tick }).map(({ target }) => {
        machine.step({ type: 'probed', target, isReached: !scene.blocked.has(target), nowMs })
        return target
      })
    }).flat()
  return { machine, scene, run }
}

test('witness - neither probes nor writes while all calls connect', () => {
  const { machine, scene, run } = witness()
  scene.others = [recordOf('x')]
  expect([run(10_000), machine.record]).toEqual([[], undefined])
})

test('witness - reports after five seconds, and follows the fault without further calls', () => {
  const { machine, scene, run } = witness()
  scene.hasDoubt = true
  scene.blocked.add('a:1')
  run(6_500)
  expect(machine.record).toEqual({ machine: 'm', reached: ['b:1'], unreached: [] })
  scene.hasDoubt = false
  for (const durationMs of [500, 60_000]) {
    run(durationMs)
    expect(machine.record).toEqual({ machine: 'm', reached: ['b:1'], unreached: ['a:1'] })
  }
  scene.blocked.clear()
  run(2_500)
  expect(machine.record).toBeUndefined()
})

test('witness - vouches while another machine complains, until its first failed probe', () => {
  const { machine, scene, run } = witness()
  scene.others = [recordOf('x', 'a:1')]
  run(1_000)
  expect(machine.record!.reached).toEqual(['a:1', 'b:1'])
  scene.blocked.add('a:1')
  run(2_000)
  expect(machine.record).toEqual({ machine: 'm', reached: ['b:1'], unreached: [] })
  scene.blocked.clear()
  scene.others = [recordOf('x')]
  run(2_500)
  expect(machine.record).toBeUndefined()
})

test('witness - after a repair, it withdraws its complaint five seconds before it vouches', () => {
  const { machine, scene, run } = witness()
  scene.others = [recordOf('x', 'a:1')]
  scene.blocked.add('a:1')
  run(7_000)
  expect(machine.record!.unreached).toEqual(['a:1'])
  scene.blocked.clear()
  for (const durationMs of [2_000, 5_500]) {
    run(durationMs)
    expect(machine.record).toEqual({ machine: 'm', reached: ['b:1'], unreached: [] })
  }
  run(500)
  expect(machine.record!.reached).toEqual(['a:1', 'b:1'])
})

test('witness - forgets a replica that has left', () => {
  const { machine, scene, run } = witness()
  scene.hasDoubt = true
  scene.blocked.add('b:1')
  run(10_000)
  Object.assign(scene, { hasDoubt: false, instances: ['a:1'] })
  run(500)
  expect(machine.record).toBeUndefined()
})

test('witness - one late probe after a pause of the process is no verdict', () => {
  const { machine, scene, run } = witness()
  scene.hasDoubt = true
  run(500)
  machine.step({ type: 'ticked', nowMs: 1_000, ...scene, records: [], isWitness: true, leader: undefined })
  machine.step({ type: 'probed', target: 'a:1', isReached: false, nowMs: 60_000 })
  expect(machine.record!.unreached).toEqual([])
})

test.each([
  ['another replica is the witness of its machine', true, [recordOf('m')], false],
  ['one more witness fits', true, recordsOf(MAX_WITNESSES - 1, 'x', 'a:1'), true],
  ['no more witnesses fit', true, recordsOf(MAX_WITNESSES, 'x', 'a:1'), false],
  ['one more volunteer fits', false, [recordOf('y', 'a:1'), ...recordsOf(MAX_VOLUNTEERS - 1, 'x')], true],
  ['no more volunteers fit', false, [recordOf('y', 'a:1'), ...recordsOf(MAX_VOLUNTEERS, 'x')], false],
])('witness - joins or not if %s', (_, hasDoubt, others, joins) => {
  const { machine, scene, run } = witness()
  Object.assign(scene, { hasDoubt, others })
  run(500)
  expect(machine.record !== undefined).toBe(joins)
})

test.each([
  ['a', false],
  ['x', true],
])('witness - of too many volunteers, the last leave (beside %s)', (prefix, stays) => {
  const { machine, scene, run } = witness()
  scene.others = [recordOf('y', 'a:1')]
  run(1_000)
  scene.others.push(...recordsOf(MAX_VOLUNTEERS, prefix))
  run(5_000)
  expect(machine.record !== undefined).toBe(stays)
})

test('witness - probes many replicas slowly, except for the leader and after a new failure', () => {
  const { scene, run } = witness(Array.from({ length: 1_000 }, (_, port) => `b:${port}`))
  scene.hasDoubt = true
  expect(run(1_000)).toHaveLength(MAX_TARGETS)
  expect(run(20_000)).toEqual(Array(10).fill('a:1'))
  scene.blocked.add('a:1')
  expect(run(2_500)).toHaveLength(MAX_TARGETS)
})
