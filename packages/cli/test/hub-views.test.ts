import { expect, test } from 'vitest'
import { mayStall, worstOf } from '../src/diagnosis/hub-views.ts'

const problem = (check: string, cause = check) => ({ check, cause, remedy: 'mend it' })
const hub = (name: string, problems: object[] = [], state = 'serving') => ({ name, state, problems })

test('hub views - a fault that one hub alone sees counts, and appears once', () => {
  const silence = problem('peer', 'b does not answer')
  const views = [
    { survivesLoss: true, members: [hub('a', [silence]), hub('b'), hub('c')] },
    undefined,
    { survivesLoss: false, members: [hub('a'), hub('b', [silence], 'silent'), hub('c', [problem('disk')])] },
  ]
  expect(worstOf(views)).toEqual({
    survivesLoss: false,
    members: [hub('a', [silence]), hub('b'), hub('c', [problem('disk')])],
  })
})

test('hub views - hubs on an existing ensemble each add themselves', () => {
  const members = [hub('a', [problem('store')]), hub('b', [problem('store')])]
  expect(worstOf(members.map(each => ({ members: [each] })))).toEqual({ members })
})

test('hub views - only a full memory and a wrong clock keep no request waiting', () => {
  const checks = ['memory', 'clock', 'disk', 'server', 'of a later release']
  expect(checks.filter(check => !mayStall(hub('a', [problem(check)])))).toEqual(['memory', 'clock'])
})
