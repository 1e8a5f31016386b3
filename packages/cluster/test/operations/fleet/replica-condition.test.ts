import { expect, test } from 'vitest'
import { programsOf } from '../../../src/operations/fleet/programs.ts'

const UP = { state: 'up' }
const UNREADY = { state: 'up', problem: 'no database' }
const TRIAL = { state: 'up', isOnTrial: true }

function programWith(ready: number, ...copies: object[]) {
  const health = { desired: 2, ready, restarts: 0, failures: 0 }
  const agent = {
    program: 'web',
    host: 'a',
    health,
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
