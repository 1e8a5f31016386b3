import { expect, test } from 'vitest'
import { alarmOf } from '../src/overview/program-headline.ts'
import { beforeDrainingHost, beforeScaling, beforeStoppingReplica } from '../src/overview/stop-questions.ts'

const replica = (name: string, condition = 'up', state = 'up') => ({ name, host: 'a', state, condition })
const program = (name: string, ready: number, more = {}) => ({
  name,
  ready,
  desired: 1,
  target: null,
  copies: [],
  ...more,
})
const IDLE = { desired: 0, target: { min: 0, max: 5 } }

test.each([
  [[program('web', 1)], undefined],
  [[program('web', 1), program('mail', 0, IDLE)], undefined],
  [[program('mail', 0, IDLE)], 'No replica of mail runs'],
  [[program('web', 1), program('mail', 0, { desired: 0 })], 'No replica of mail runs'],
  [[program('web', 0, { copies: [replica('web-0', 'starting', 'starting')] })], 'No replica of web is ready'],
  [['a', 'b', 'c'].map(name => program(name, 0)), 'No replica of 3 programs runs'],
])('headline - is calm only while the programs serve: %#', (programs, title) => {
  expect(alarmOf({ programs })).toBe(title)
})

test.each(['serviceLeaderless', 'serviceUnreachable'])('headline - names the trouble %s', kind => {
  expect(alarmOf({ programs: [program('web', 1)], troubles: [{ kind, title: 'Trouble' }] })).toBe('Trouble')
})

test('questions - a drain names each program of the host, and ignores drained hosts as a refuge', () => {
  const agent = (host: string, name?: string) => ({ host, program: name, nodes: ['x'] })
  const agents = [
    agent('a', 'web'),
    agent('a', 'web'),
    agent('a'),
    agent('b', 'web'),
    agent('c'),
    agent('b', 'mail'),
  ]
  expect(beforeDrainingHost('a', { agents, drained: [{ name: 'c' }] }).consequences.slice(0, -1)).toEqual([
    'Stops 2 replicas of web. It can still run on 1 other host.',
    'Stops 1 replica of the unnamed program. No other host can run it, so the program stops.',
  ])
})

test('questions - warn before the last ready replica stops, and spare plain nodes', () => {
  const view = {
    nodes: [],
    programs: [program('web', 1, { copies: [replica('web-0'), replica('web-1', 'unready')] })],
  }
  expect(beforeStoppingReplica('Drain', 'web-0', view)?.consequences[1]).toContain('web stops serving')
  expect(beforeStoppingReplica('Kill', 'web-1', view)?.consequences[1]).toBe('That leaves 1 ready replica.')
  expect(beforeStoppingReplica('Kill', 'node-1', view)).toBeUndefined()
})

test('questions - a drained worker keeps serving, but a killed worker does not', () => {
  const view = { nodes: [{ id: 'node-1' }], programs: [program('web', 1, { copies: [replica('node-1')] })] }
  expect(beforeStoppingReplica('Drain', 'node-1', view)?.consequences).toEqual([
    expect.stringContaining('gets no more tasks'),
    'It keeps running and serving requests.',
  ])
  expect(beforeStoppingReplica('Kill', 'node-1', view)?.consequences[1]).toContain('web stops serving')
})

test('questions - scaling asks only if it can stop a replica', () => {
  expect(beforeScaling('web', 2, { min: 2, max: 9 })).toBeUndefined()
  expect(beforeScaling('web', 3, { min: 1, max: 1 })?.consequences).toEqual([
    'Stops 2 of the 3 replicas of web.',
  ])
  expect(beforeScaling('web', 1, { min: 0, max: 1 })?.consequences[1]).toContain('the program stops')
})
