// @module-tag ci

import fc from 'fast-check'
import { test } from 'vitest'
import { FIRST_SEED } from '../../../../test/support/seeds.ts'
import { CASES, checkModel } from '../support/model/check.ts'
import { HISTORIES } from '../support/model/histories.ts'
import { play } from '../support/model/play.ts'

for (const [kind, mode, slots] of CASES) {
  const tags = kind === 'crashes' && mode === 'one leader' ? ['quick'] : []
  test(`model of the guides - agrees on histories of ${kind} with ${mode}, slots: ${slots}`, { tags }, () =>
    checkModel([kind, mode, slots], FIRST_SEED, mode.startsWith('shelves') ? 1 : 2),
  )
}

test('model of the guides - a change in the inbox replaces a task while the leader indexes its shelves', () => {
  const program = { stages: [], failures: 0, isFatal: false }
  const add = (...all: object[]) =>
    ({ type: 'add', queue: 'q', tasks: all.map(options => ({ name: 'work', options, program })) }) as const
  return play(
    [
      { type: 'configure', queue: 'q', changes: { rateLimit: { max: 1, durationMs: 1_800_000 } } },
      add({ delayMs: 1_800_000, orderKey: 'o' }, {}),
      add({ debounceKey: 'd' }),
      { type: 'work', target: 0 },
      add({}, { debounceKey: 'd' }),
    ],
    'shelves and no leader',
  )
})

test('model of the guides - a change in the inbox replaces a task although an event follows the change', () => {
  const stage = {
    join: 'all',
    calls: [{ kind: 'waitFor', event: 'x', timeoutMs: 1_800_000 }],
    isCaught: false,
  } as const
  const program = { stages: [stage], failures: 0, isFatal: false }
  const add = (options: object) =>
    ({ type: 'add', queue: 'q', tasks: [{ name: 'work', options, program }] }) as const
  return play(
    [
      add({ needs: ['gpu'], debounceKey: 'd' }),
      { type: 'retry', target: 0 },
      add({ debounceKey: 'd' }),
      { type: 'send', target: 1, event: 'x' },
      add({ debounceKey: 'd' }),
    ],
    'no leader',
  )
})

test('model of the guides - a new leader indexes its shelves before a lower priority can overtake', () =>
  checkModel(['tasks', 'shelves and no leader', 500], 884_417, 1))

test('model of the guides - a task whose worker is killed does not count as unstarted at its deadline', () =>
  checkModel(['endings', 'one leader', 500], 474_466, 2))

test.for([
  ["a flow with an order key uses the turn of its child's order key", 'one leader', 960_648, 2],
  ['a key joins the round when its task is back from the store', 'shelves', 38_657, 24],
  ['a child keeps the id of a parent that is replaced', 'one leader', 337_409, 3],
] as const)('model of the guides - %s', ([, mode, seed, numRuns]) =>
  play(fc.sample(HISTORIES['endings']!, { seed, numRuns, unbiased: true }).at(-1)!, mode, 1),
)

test('model of the guides - one key may start twice in an action while the task of another is in the store', () =>
  checkModel(['tasks', 'shelves', 500], 661_900, 1))

test('model of the guides - a bulk action counts a child whose outcome a fold has packed meanwhile', () =>
  checkModel(['removals', 'shelves', 1], 5_177, 2))

test('model of the guides - a task that began just before a takeover uses no turn of the new round', () =>
  checkModel(['crashes', 'takeovers', 1], 96_683, 2))

test('model of the guides - a worker joins while another has prefetched a task of a higher priority', () =>
  checkModel(['control', 'one leader', 1], 154_472, 1))

test('model of the guides - a duplicate from the inbox may refer to a task that is gone', () =>
  checkModel(['removals', 'no leader', 1], 548_543, 1))

test('model of the guides - an overdue scrub waits for a longer retention in the inbox', () => {
  const program = { stages: [], failures: 0, isFatal: false }
  const add = { type: 'add', queue: 'q', tasks: [{ name: 'work', options: {}, program }] } as const
  return play(
    [
      add,
      add,
      { type: 'removeTask', target: 0 },
      { type: 'work', target: 0 },
      { type: 'configure', queue: 'q', changes: { retentionMs: 9_000_000 } },
      { type: 'wait' },
    ],
    'no leader',
  )
})
