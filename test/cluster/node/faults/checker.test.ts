import { expect, test } from 'vitest'
import { checkLeases, checkResults } from './support/checker.ts'
import { History, type Beat } from './support/journal.ts'

type Lease = [holder: string, token: number, fromMs: number, untilMs: number, more?: Partial<Beat>]

function problemsOf(...leases: Lease[]): readonly string[] {
  const history = new History()
  for (const [holder, token, fromMs, untilMs, more] of leases) {
    for (const atMs of [fromMs, untilMs])
      history.add({ type: 'beat', right: 'lock', holder, token: String(token), atMs, ...more })
  }
  return checkLeases(history)
}

test('fault checker - accepts holders in turn, and holders of different rights', () => {
  expect(problemsOf(['b', 10, 10, 20], ['a', 9, 10, 10], ['c', 1, 0, 30, { right: 'other' }])).toEqual([])
})

test('fault checker - finds an overlap, also with a holder that is not the last one', () => {
  expect(problemsOf(['a', 1, 0, 100], ['b', 2, 10, 20], ['c', 3, 90, 200])).toEqual([
    'overlap: b (token 2) got the lock 90 ms before the end of a (token 1)',
    'overlap: c (token 3) got the lock 10 ms before the end of a (token 1)',
  ])
})

test('fault checker - finds a token that falls or stays', () => {
  expect(problemsOf(['a', 5, 0, 10], ['b', 4, 20, 30], ['c', 5, 40, 50])).toEqual([
    'falling token: b (token 4) got the lock after a (token 5)',
    'falling token: c (token 5) got the lock after a (token 5)',
  ])
})

test('fault checker - lets readers share, but not with a writer', () => {
  const reader = { isShared: true }
  const readers: Lease[] = [
    ['a', 2, 0, 50, reader],
    ['b', 1, 10, 40, reader],
  ]
  expect(problemsOf(...readers, ['c', 3, 50, 60])).toEqual([])
  expect(problemsOf(...readers, ['c', 3, 45, 60])).toEqual([expect.stringMatching(/^overlap: c/)])
  expect(problemsOf(['c', 3, 0, 10], ['a', 2, 20, 30, reader])).toEqual([expect.stringMatching(/^falling/)])
})

test('fault checker - counts the permits of a semaphore', () => {
  const two = { places: 2 }
  const holders: Lease[] = [
    ['a', 2, 0, 50, two],
    ['b', 1, 10, 40, two],
  ]
  expect(problemsOf(...holders, ['c', 3, 40, 60, two])).toEqual([])
  expect(problemsOf(...holders, ['c', 3, 30, 60, two])).toEqual([expect.stringMatching(/^overlap: c/)])
})

test('fault checker - finds lost, repeated and wrong results', () => {
  const history = new History()
  history.add({ type: 'submitted', job: 'j', tasks: 3 })
  for (const index of [0, 1, 1]) history.add({ type: 'result', job: 'j', index, isRight: index === 1 })
  expect(checkResults(history)).toEqual([
    'lost results: 1 of 3 in the job j',
    'repeated results: 1 of 3 in the job j',
    'wrong results: 1 of 3 in the job j',
  ])
})
