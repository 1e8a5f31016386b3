import { expect, test } from 'vitest'
import { absentHosts, restartIdAtStart, withRestart } from '../../../src/fleet/control/releases.ts'

const agentOn = (host: string, folder: string, restartId: string) => ({
  host,
  copies: [{ state: 'up', release: { folder, restartId } }],
})

test('restart record - has the folder that all hosts share, and the hosts that are absent', () => {
  const full = (id: string) => ({ id, isCanary: false })
  const first = withRestart({ hosts: [] }, full('1'), [agentOn('a', 'v1', '1'), agentOn('b', 'other', '1')])
  const second = withRestart(first, full('2'), [agentOn('a', 'v2', '2')])
  const canary = withRestart(second, { id: '3', isCanary: true }, [agentOn('c', 'v3', '3')])
  expect([first.last, canary.last]).toEqual([{ id: '1' }, { id: '2', folder: 'v2' }])
  expect([absentHosts(first, [agentOn('a', '', '')]), absentHosts(canary, [])]).toEqual([['b'], ['a', 'c']])
})

test.each([
  ['v2', false, 'new', [], '2'],
  ['v3', true, 'new', [], undefined],
  ['elsewhere', false, 'new', [], '2'],
  ['v1', false, 'missed', [], undefined],
  ['v3', true, 'new', [{ folder: 'v3', restartId: 'uncommitted' }], 'uncommitted'],
  ['v3', true, 'new', [{ folder: 'v3', restartId: 'canary', isCanary: true }], undefined],
])(
  'restart record - an agent in %s (link: %s) on the host %s, beside %j, belongs to %s',
  (folder, comparesFolders, host, others, id) => {
    const record = { last: { id: '2', folder: 'v2' }, hosts: [['missed', '1'] as const] }
    expect(restartIdAtStart({ host, folder, comparesFolders }, record, others)).toBe(id)
  },
)
