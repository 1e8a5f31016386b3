import { expect, test } from 'vitest'
import { checkRuns, THAW_MS } from './support/run-checker.ts'
import { RunHistory, type Lane, type RunEntry } from './support/run-history.ts'

const KEY: Lane = { lane: 'k', exclusion: 'key' }
const SINGLE: Lane = { lane: 'q', exclusion: 'queue' }
const ONCE: Lane = { lane: 'o', isAtMostOnce: true }
const CALM: RunEntry = { type: 'calm', boundMs: 100 }

const start = (worker: string, task: string, token: number, lane = KEY, run = 0): RunEntry => ({
  type: 'start',
  worker,
  run,
  task,
  token: String(token),
  ...lane,
})
const stop = (type: 'abort' | 'end', worker: string): RunEntry => ({ type, worker, run: 0 })
const hit = (type: 'dead' | 'frozen' | 'thawed', worker: string): RunEntry => ({ type, worker })
const queued = (task: string): RunEntry => ({ type: 'queued', lane: 'k', task })

/** A number lets that many milliseconds pass. */
function problemsOf(...steps: (RunEntry | number)[]): readonly string[] {
  const history = new RunHistory()
  let atMs = 0
  for (const step of steps) {
    if (typeof step === 'number') atMs += step
    else history.add(step, atMs)
  }
  return checkRuns(history).map(problem => problem.split(':')[0]!)
}

test('run checker - finds an at-most-once task that begins again, however its first run has stopped', () => {
  for (const first of [stop('end', 'a'), stop('abort', 'a'), hit('dead', 'a')])
    expect(problemsOf(start('a', 't', 1, ONCE), first, start('b', 't', 2, ONCE))).toEqual(['begun twice'])
  expect(problemsOf(start('a', 't', 1, ONCE), start('b', 'u', 1, ONCE))).toEqual([])
})

test('run checker - finds two unaborted runs of a key or of a limited queue', () => {
  for (const lane of [KEY, SINGLE]) {
    expect(problemsOf(start('a', 't', 1, lane), start('b', 't', 2, lane))).toEqual(['overlap'])
    expect(problemsOf(start('a', 't', 1, lane), start('b', 'u', 2, lane), stop('abort', 'a'))).toEqual([
      'overlap',
    ])
  }
  expect(problemsOf(start('a', 't', 1, KEY), start('a', 'u', 1, SINGLE, 1))).toEqual([])
})

test('run checker - accepts a run after an abort, an end or a kill', () => {
  for (const first of [stop('end', 'a'), stop('abort', 'a'), hit('dead', 'a')])
    expect(problemsOf(start('a', 't', 1), first, start('b', 't', 2))).toEqual([])
  expect(problemsOf(hit('dead', 'a'), start('a', 't', 1), start('b', 't', 2))).toEqual([])
})

test('run checker - lets a frozen run be replaced, if it aborts right after the thaw', () => {
  const replaced = [start('a', 't', 1), hit('frozen', 'a'), 9_000, start('b', 't', 2)]
  expect(problemsOf(...replaced)).toEqual([])
  expect(problemsOf(...replaced, hit('thawed', 'a'), THAW_MS, stop('abort', 'a'))).toEqual([])
  for (const late of [stop('abort', 'a'), stop('end', 'b')])
    expect(problemsOf(...replaced, hit('thawed', 'a'), THAW_MS + 1, late)).toEqual([
      'no abort after the thaw',
    ])
})

test('run checker - lets a freeze excuse no other run', () => {
  const pause = [hit('frozen', 'a'), hit('thawed', 'a')]
  expect(problemsOf(...pause, start('a', 't', 1), start('b', 't', 2))).toEqual(['overlap'])
  expect(problemsOf(start('a', 't', 1), ...pause, THAW_MS + 1, start('b', 't', 2))).toEqual(['overlap'])
  expect(problemsOf(start('a', 't', 1), ...pause, start('a', 't', 2, KEY, 1))).toEqual(['overlap'])
  expect(problemsOf(start('a', 't', 1), start('b', 't', 2), ...pause)).toEqual(['overlap'])
})

test('run checker - finds a token that does not grow within a task, or falls within a key', () => {
  const after = (task: string, token: number, lane = KEY): readonly string[] =>
    problemsOf(start('a', 't', 10, lane), stop('abort', 'a'), start('b', task, token, lane))
  expect(after('t', 10)).toEqual(['stale token'])
  expect(after('u', 10)).toEqual([])
  expect(after('u', 9)).toEqual(['falling token'])
  expect(after('u', 9, SINGLE)).toEqual([])
})

test('run checker - finds a key that waits beyond its bound', () => {
  const running = [CALM, queued('t'), start('a', 't', 1)]
  expect(problemsOf(...running, hit('dead', 'a'), 100, start('b', 't', 2))).toEqual([])
  expect(problemsOf(...running, hit('dead', 'a'), 101, start('b', 't', 2))).toEqual(['long wait'])
  expect(problemsOf(...running, hit('frozen', 'a'), 101, start('b', 't', 2))).toEqual(['long wait'])
  expect(problemsOf(CALM, queued('t'), 101, start('a', 't', 1))).toEqual(['long wait'])
})

test('run checker - counts no wait during a run, without a task, or without a hub', () => {
  const next = start('b', 'u', 2)
  expect(problemsOf(CALM, queued('u'), start('a', 't', 1), 500, stop('end', 'a'), next)).toEqual([])
  expect(problemsOf(CALM, 500, queued('u'), next)).toEqual([])
  expect(problemsOf(CALM, queued('u'), 100, { type: 'trouble' }, 500, CALM, 100, next)).toEqual([])
})
