import { expect, test } from 'vitest'
import { checkAgentOptions } from '../../../src/fleet/agent/agent-options.ts'
import {
  decideOffline,
  decodeSavedPlan,
  encodeSavedPlan,
  keepsSavedShare,
  listsPredecessor,
  type SavedPlan,
} from '../../../src/fleet/agent/saved-plan.ts'
import { NO_PLAN } from '../../../src/fleet/records/fleet-records.ts'

const PLAN: SavedPlan = {
  agentId: 'old',
  share: 2,
  target: { min: 6, max: 6 },
  isDrained: false,
  isStopped: false,
  release: { folder: 'v1', restartId: 'r' },
  settledId: 'r',
}
const FORMAT_1 =
  '{"format":1,"agentId":"old","share":2,"target":{"min":6,"max":6},"isDrained":false,"isStopped":false,"release":{"folder":"v1","restartId":"r"},"settledId":"r"}'
const decode = (text: string): SavedPlan | string => decodeSavedPlan(Buffer.from(text))

test('saved plan - keeps format 1, and accepts no part of a file', () => {
  expect(encodeSavedPlan(PLAN).trim()).toBe(FORMAT_1)
  expect(decode(`\ufeff${FORMAT_1}\r\n`)).toEqual(PLAN)
  for (let length = 0; length < FORMAT_1.length; length++)
    expect(decode(FORMAT_1.slice(0, length))).toBeTypeOf('string')
})

test.each([
  [{ format: 2 }, 'needs a newer Conclave'],
  [{ isStopped: undefined }, 'field isStopped'],
  [{ isDrained: 'false' }, 'field isDrained'],
  [{ share: -1 }, 'field share'],
  [{ share: 1e9 }, 'field share'],
  [{ target: 1 }, 'field target'],
  [{ release: {} }, 'field release'],
])('saved plan - refuses %j', (change, message) => {
  expect(decode(JSON.stringify({ format: 1, ...PLAN, ...change }))).toContain(message)
})

test.each<[Partial<SavedPlan>, string]>([
  [{}, 'run'],
  [{ share: null, target: null }, 'run'],
  [{ share: 1, target: { min: 1, max: 4 } }, 'run'],
  [{ share: 0 }, 'idle'],
  [{ isStopped: true }, 'idle'],
  [{ isDrained: true }, 'idle'],
  [{ share: 1, target: { min: 1, max: 1 } }, 'wait'],
  [{ share: 1, target: { min: 0, max: 1 } }, 'wait'],
])('saved plan - with %j means %s', (change, action) => {
  expect(decideOffline({ ...PLAN, ...change }).action).toBe(action)
})

test.each<[string, Partial<SavedPlan>, boolean]>([
  ['old', {}, true],
  ['other', {}, false],
  ['old', { agentId: 'old' }, false],
  ['old', { isStopped: true }, false],
  ['old', { isDrained: true }, false],
  ['old', { target: { min: 3, max: 3 } }, false],
])('saved plan - beside the agent %s and after %j, its share stays: %s', (listed, change, stays) => {
  const state = { agents: [], plan: { ...NO_PLAN, agents: { [listed]: 1 } } }
  expect(listsPredecessor(PLAN, state) && keepsSavedShare(PLAN, { ...PLAN, agentId: 'new', ...change })).toBe(
    stays,
  )
})

test('saved plan - startOffline needs a command', () => {
  expect(() => checkAgentOptions({ program: 'app.js', startOffline: true })).toThrow('needs `command`')
})
