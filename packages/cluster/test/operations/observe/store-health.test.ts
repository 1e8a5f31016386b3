import { expect, test } from 'vitest'
import type { NodeReport } from '../../../src/base/members/node-report.ts'
import { storeHealthOf } from '../../../src/operations/observe/store-health.ts'

const IDLE = { requests: 3, failures: 1, oldestRequestMs: 0, location: '/store' }
const stored = (tasks: number) => ({ tasks, outcomes: 0, objects: 1, bytes: 1 })
const worker = (nodeId: string, store: Partial<NodeReport['store']> = {}) =>
  ({ nodeId, role: 'worker', store: { ...IDLE, ...store } }) as const

test('store health - is absent without a store', () => {
  expect(storeHealthOf([{ nodeId: 'a', role: 'leader', stored: stored(0) }])).toBeUndefined()
})

test('store health - a store is slow after 10 seconds, and a failure says more than that', () => {
  const { problems } = storeHealthOf([
    worker('a', { oldestRequestMs: 10_000 }),
    worker('b', { oldestRequestMs: 10_001 }),
    worker('c', { trouble: 'it is empty', refusesToLead: true }),
    { ...worker('d', { oldestRequestMs: 10_001, trouble: 'it is gone' }), role: 'leader' },
  ])!
  expect(problems).toEqual([
    { nodeId: 'd', refusesToLead: false, reason: 'it is gone' },
    { nodeId: 'b', refusesToLead: false, reason: 'the store has not answered for 10 s' },
    { nodeId: 'c', refusesToLead: true, reason: 'it is empty' },
  ])
})

test("store health - the contents are those of the node that does the leader's work", () => {
  const leader = { ...worker('a'), role: 'leader', stored: stored(1) } as const
  const standIn = { ...worker('b'), isStandIn: true, stored: stored(2) }
  expect(storeHealthOf([worker('c'), leader])).toEqual({
    location: '/store',
    contents: stored(1),
    problems: [],
  })
  expect(storeHealthOf([leader, standIn])?.contents).toEqual(stored(2))
})
