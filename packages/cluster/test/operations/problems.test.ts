import { expect, test } from 'vitest'
import { findProblemGroups, findProblems } from '../../src/operations/problems/find-problems.ts'

const program = (name, ready, problem?) => ({ name, ready, desired: 2, problem })
const report = (service, kind, more?) => ({
  service,
  kind,
  error: { name: 'Error' },
  processes: ['a:1'],
  ...more,
})

test('problems - healthy programs have none', () => {
  expect(findProblemGroups({ programs: [program('shop', 1)], serviceProblems: [] })).toEqual([])
})

test('problems - are grouped by kind, the most urgent first', () => {
  const facts = {
    programs: [program('shop', 1, 'it crashes'), program(null, 0, 'no agent runs it')],
    serviceProblems: [
      report('shop', 'unreachable', { address: '127.0.0.1:80' }),
      report('shop', 'unreachable', { address: '10.0.0.1:80' }),
      report('chat', 'noOwner', { shards: { count: 2, first: [0, 1] } }),
      ...['a', 'b', 'c'].map(name => report(name, 'noLeader')),
    ],
  }
  expect(
    findProblemGroups(facts).map(({ title, count, problems }) => [title, count, problems[0].severity]),
  ).toEqual([
    ['The unnamed program and shop are failing', 2, 'critical'],
    ['3 services have no leader', 3, 'critical'],
    ['2 shards of chat have no owner', 2, 'critical'],
    ['Callers cannot reach shop at 2 addresses', 2, 'warning'],
  ])
  expect(
    findProblems(facts)
      .slice(-2)
      .map(({ advice }) => advice),
  ).toEqual([expect.stringContaining('loopback'), expect.stringContaining('firewall')])
})

test.each([
  [0.799, 'bytes', undefined],
  [0.8, 'bytes', '80 % of its limit of 128 MiB'],
  [0.97, 'tasks', '95 % of its limit of 500,000 tasks'],
  [1.2, 'memory', "100 % of the hub's memory limit"],
])('problems - a backlog with the fill %s of its limit in %s', (fill, limit, text) => {
  const backlog = { fill, limit, maxBytes: 128 * 2 ** 20, maxTasks: 500_000 }
  const warning = { kind: 'backlogFull', isAdvisory: true, message: expect.stringContaining(text ?? '') }
  expect(findProblems({ backlog })).toMatchObject(text === undefined ? [] : [warning])
})

test.each(['starting', 'serving', 'away', 'silent', 'unknown'])(
  'problems - a hub in the state %s has whatever problem it reports',
  state => {
    const problems = [{ check: 'of a later release', cause: 'it is ill', remedy: 'cure it' }]
    const [found] = findProblems({ hubs: { members: [{ name: 'a', state, problems }] } })
    expect(found).toMatchObject({ kind: 'hubUnhealthy', name: 'a', message: 'it is ill', advice: 'Cure it.' })
    expect(found).not.toHaveProperty('isAdvisory')
  },
)
