import { expect, test } from 'vitest'
import { programsOf } from '../../../src/fleet/control/programs.ts'

const UP = { state: 'up' }
const UNREADY = { state: 'up', problem: 'no database' }
const TRIAL = { state: 'up', isOnTrial: true }

function programWith(ready: number, ...copies: object[]) {
  const health = { desired: 2, ready, restarts: 0, failures: 0 }
  const agent = {
    program: 'web',
    host: 'a',
    health,
    reports: {},
    copies: copies.map((copy, place) => ({ ...copy, place })),
  }
  return programsOf([agent], { target: null, drained: [] }, new Map())[0]!
}

test('programs - list unready replicas before those on trial', () => {
  expect(programWith(1, UP, TRIAL, UNREADY)).toMatchObject({
    problem: undefined,
    notReady: [
      { host: 'a', place: 2, condition: 'unready', problem: 'no database' },
      { host: 'a', place: 1, condition: 'trial' },
    ],
  })
  expect(programWith(1, UP)).not.toHaveProperty('notReady')
})

test('programs - no ready replica is a problem at once, but only if a replica is unready', () => {
  expect(programWith(0, TRIAL, UNREADY).problem).toContain('replica 1 is unready: no database')
  expect(programWith(0, TRIAL, { state: 'starting', problem: 'not yet' }).problem).toBeUndefined()
})

function programOn(hosts: number, moreOf: (host: number) => object) {
  const agents = Array.from({ length: hosts }, (_, host) => ({
    program: 'web',
    host: `h${host}`,
    copies: [],
    health: { desired: 1, ready: 0, restarts: 0, failures: 0 },
    reports: {},
    ...moreOf(host),
  }))
  return programsOf(agents, { target: null, drained: [] }, new Map())[0]!
}

test('programs - problem names the first host, and allProblems names each host up to a limit', () => {
  const problemOn = (hosts: number) =>
    programOn(hosts, host => ({ health: { problem: host === 1 ? undefined : 'x' } }))
  expect([2, 6].map(hosts => problemOn(hosts).problem)).toEqual(['on h0, x', 'on h0, x'])
  expect(problemOn(2)).not.toHaveProperty('allProblems')
  expect(problemOn(6).allProblems).toBe('on h0, x; on h2, x; on h3, x; it also has problems on h4, h5')
  expect(problemOn(100).allProblems).toMatch(/, h20 and 79 more$/)
  expect(programOn(2, () => ({ copies: [{ ...UNREADY, place: 0 }] }))).toMatchObject({
    problem: 'on h0, replica 0 is unready: no database',
    allProblems: 'on h0, replica 0 is unready: no database; on h1, replica 0 is unready: no database',
  })
})

test.each([
  ['127.0.0.1', ['http://127.0.0.1:80']],
  ['::1', ['http://[::1]:80']],
  ['0.0.0.0', ['http://h0:80', 'http://h1:80']],
])('programs - a stable port on %s has the addresses %j', (host, addresses) => {
  expect(
    programOn(3, each => ({ listen: { host, port: 80 }, health: { desired: each < 2 ? 1 : 0 } })).addresses,
  ).toEqual(addresses)
})
