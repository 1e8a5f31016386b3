import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { LinkError } from '../../src/base/link/link.ts'
import { Assignments } from '../../src/run/assignments.ts'

function start() {
  let nextId = 1
  const running = new Map()
  const clock = new VirtualClock()
  const assignments = new Assignments(
    {
      reserveIds: count => (nextId += count) - count,
      tellAttempts: () => {},
      tellRelinked: () => {},
      tellLimited: () => {},
      lazyResults: { allowFrom: () => {}, collect: () => {} },
      step: event => {
        if (event.type === 'add') for (const attempt of event.attempts) running.set(attempt.id, attempt)
        if (event.type === 'cancel') for (const id of event.ids) running.delete(id)
      },
    },
    clock,
  )
  const lead = (token: bigint) => {
    const sent: string[] = []
    const link = {
      isClosed: false,
      send: (message, lines = []) => void sent.push([message.type, ...lines].join(' ')),
      close: () => void (link.isClosed = true),
    }
    const held = assignments.onLeader(link, token)
    assignments.onOpen()
    const tell = (message, lines: string[] = []) => assignments.onMessage(link, message, lines)
    const assign = (jobId: string, index: number, more = {}) =>
      tell({ type: 'assign', jobId, task: 't', items: [[index, 1]], ...more }, [`${jobId}${index}`])
    return { link, sent, held, tell, assign }
  }
  const end = (attempts = [...running.values()]): void => {
    for (const { id } of attempts) running.delete(id)
    assignments.onEnded(
      attempts.map(attempt => ({ attempt, end: 'succeeded', json: attempt.input, runMs: 1 })),
    )
  }
  return { assignments, running, clock, lead, end }
}

test('assignments - nothing stays of released and dropped tasks', () => {
  const { assignments, running, lead, end } = start()
  const leader = lead(1n)
  for (let i = 0; i < 100; i++) {
    const jobId = `j${i}`
    leader.assign(jobId, 0)
    if (i % 2 === 0) end()
    expect(assignments.isHolding).toBe(true)
    leader.tell(i % 3 === 0 ? { type: 'drop', jobId } : { type: 'release', jobId, indexes: [0] })
    expect([assignments.isHolding, running.size]).toEqual([false, 0])
  }
  expect(leader.sent).toHaveLength(50)
  expect(lead(2n).held).toEqual([])
})

test('assignments - a new leader gets each result once, and the old link has no effect', () => {
  const { assignments, running, lead, end } = start()
  const old = lead(1n)
  old.assign('j', 0)
  end()
  old.assign('j', 1)
  const next = lead(2n)
  expect(old.link.isClosed).toBe(true)
  expect(next.held).toEqual([
    {
      jobId: 'j',
      items: [
        [0, 1],
        [1, 1],
      ],
    },
  ])
  old.tell({ type: 'drop', jobId: 'j' })
  old.assign('j', 2)
  assignments.onClose(old.link)
  expect(() => lead(1n)).toThrow(LinkError)
  next.assign('j', 1)
  expect(running.size).toBe(1)
  end()
  expect([old.sent, next.sent]).toEqual([['results j0'], ['results j0', 'results j1']])
})

test('assignments - the late end of a dropped attempt is not the result of the next one', () => {
  const { running, lead, end } = start()
  const leader = lead(3n)
  leader.assign('j', 0)
  const dropped = running.get(1)
  leader.tell({ type: 'drop', jobId: 'j' })
  leader.assign('j', 0, { fencingToken: '9' })
  end([dropped])
  expect(leader.sent).toEqual([])
  expect([dropped, running.get(2)].map(({ spec }) => spec.fencingToken)).toEqual([3n, 9n])
})

test('assignments - a leaving worker keeps its result until the next leader has released it', async () => {
  const { assignments, clock, lead, end } = start()
  const old = lead(1n)
  old.assign('j', 0)
  let hasLeft = false
  void assignments.leave(10_000).then(() => (hasLeft = true))
  assignments.onClose(old.link)
  end()
  await clock.advance(5_000)
  expect(hasLeft).toBe(false)
  const next = lead(2n)
  next.tell({ type: 'release', jobId: 'j', indexes: [0] })
  await clock.advance(1)
  expect([old.sent, next.sent, hasLeft]).toEqual([['leaving'], ['results j0'], true])
})
