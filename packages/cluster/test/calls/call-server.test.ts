import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { CallServer, UNLINKED_MS } from '../../src/calls/call-server.ts'
import { MAX_KEPT_BYTES } from '../../src/calls/kept-answers.ts'

const LARGE = 'x'.repeat(16 * 1024 * 1024)

function start(slots = 1) {
  let nextId = 1
  const running = new Map()
  const clock = new VirtualClock()
  const server = new CallServer({
    clock,
    incarnation: 'i',
    slots,
    leaderToken: () => 7n,
    runner: {
      reserveIds: count => (nextId += count) - count,
      step: event => {
        if (event.type === 'add') for (const attempt of event.attempts) running.set(attempt.id, attempt)
        if (event.type === 'cancel') for (const id of event.ids) running.delete(id)
      },
    },
  })
  const connect = () => {
    const answers: string[] = []
    const link = server.accept(({ callId, end }, lines = []) =>
      answers.push([callId, end, ...lines].join(' ')),
    )
    return {
      answers,
      call: (callId: string, input = '1') =>
        link.onMessage({ type: 'call', callId, task: 't', attempt: 1 }, [input]),
      linkId: link.linkId,
      resume: (callId: string, ...earlierLinks: string[]) =>
        link.onMessage({ type: 'call', callId, task: 't', attempt: 1, earlierLinks }, ['1']),
      cancel: (callId: string) => link.onMessage({ type: 'cancel', callId }, []),
      close: () => link.onClose(),
    }
  }
  const endAll = (end: 'succeeded' | 'failed' | 'returned', json = '2'): void => {
    for (const attempt of running.values()) server.answer({ attempt, end, json, runMs: 1 })
    running.clear()
  }
  return { clock, server, running, connect, endAll }
}

test('call server - the last answer of each caller leaves at once, and takes the others along', () => {
  const { server, running } = start()
  const sent: string[] = []
  const [a, b] = [0, 1].map(() =>
    server.accept(({ callId }, _lines, isFollowed) =>
      sent.push(`${callId} ${isFollowed ? 'waits' : 'leaves'}`),
    ),
  )
  for (const callId of ['a1', 'b1', 'a2', 'b2', 'a3'])
    (callId.startsWith('a') ? a : b)!.onMessage({ type: 'call', callId, task: 't', attempt: 1 }, ['1'])
  const outcomes = [...running.values()].map(attempt => ({ attempt, end: 'succeeded', json: '2', runMs: 1 }))
  a!.onMessage({ type: 'cancel', callId: 'a3' }, [])
  server.answerAll(outcomes as never)
  expect(sent).toEqual(['a1 waits', 'b1 waits', 'a2 leaves', 'b2 leaves'])
})

test.each(['succeeded', 'failed', 'returned', 'cancelled', 'disconnected'] as const)(
  'call server - a call that has ended as %s takes no room',
  ending => {
    const { running, connect, endAll } = start()
    for (let i = 0; i < 1_100; i++) {
      const caller = connect()
      caller.call(`c${i}`, LARGE)
      // A repeated call counts once.
      caller.call(`c${i}`, LARGE)
      expect(running.size).toBe(1)
      if (ending === 'cancelled') caller.cancel(`c${i}`)
      else if (ending === 'disconnected') caller.close()
      else endAll(ending)
      expect(running.size).toBe(0)
    }
  },
)

test.each([
  ['bytes', 1, LARGE, 5],
  ['calls', 1, '1', 1_000],
  ['slots', 1_500, '1', 1_500],
])('call server - refuses calls beyond its limit of %s, until others end', (_, slots, input, limit) => {
  const { running, connect, endAll } = start(slots)
  const caller = connect()
  for (let round = 0; round < 2; round++) {
    // Unknown calls free no room.
    caller.cancel('c0')
    caller.answers.length = 0
    for (let i = 0; i <= limit; i++) caller.call(`c${i}`, input)
    expect(running.size).toBe(limit)
    expect(caller.answers).toEqual([`c${limit} full`])
    endAll('succeeded')
  }
})

test('call server - a call that is repeated on a new link runs once, and survives the end of the old link', () => {
  const { running, connect, endAll } = start()
  const [old, next] = [connect(), connect()]
  old.call('a')
  old.call('b')
  next.call('a')
  old.close()
  expect([...running.keys()]).toEqual([1])
  endAll('succeeded')
  expect([old.answers, next.answers]).toEqual([[], ['a succeeded 2']])
})

test('call server - the late end of a cancelled attempt does not answer the repeated call', () => {
  const { server, running, connect, endAll } = start()
  const caller = connect()
  caller.call('a')
  const attempt = running.get(1)
  caller.cancel('a')
  caller.call('a')
  server.answer({ attempt, end: 'failed', json: '{}', runMs: 1 })
  endAll('returned')
  expect(caller.answers).toEqual(['a leaving'])
})

test.for([
  [UNLINKED_MS.run - 1, 1, []],
  [UNLINKED_MS.run, 0, ['c lost ']],
] as const)(
  'call server - runs a call for a while after its link: %i ms',
  async ([awayMs, count, answers]) => {
    const { clock, running, connect } = start()
    const [first, second] = [connect(), connect()]
    first.resume('c')
    first.close()
    await clock.advance(awayMs)
    second.resume('c', first.linkId)
    expect([running.size, second.answers]).toEqual([count, answers])
  },
)

test.for([
  [UNLINKED_MS.answer - 1, ['c succeeded 2'], 1],
  [UNLINKED_MS.answer, ['c lost', 'unsent lost'], 0],
] as const)(
  'call server - starts a repeated call only if it cannot have run: %i ms',
  async ([awayMs, answers, count]) => {
    const { clock, running, connect, endAll } = start()
    const [first, second] = [connect(), connect()]
    first.resume('c')
    endAll('succeeded')
    first.close()
    await clock.advance(awayMs)
    for (const callId of ['c', 'unsent']) second.resume(callId, first.linkId)
    expect([second.answers, running.size]).toEqual([answers, count])
  },
)

test('call server - keeps answers up to its limit, until their receipts', { tags: ['ci'] }, () => {
  const { connect, endAll } = start()
  const first = connect()
  const endOf = (callId: string, bytes: number): string => {
    first.resume(callId)
    endAll('succeeded', 'x'.repeat(bytes))
    const second = connect()
    second.resume(callId, first.linkId)
    return second.answers[0]!.slice(0, 20).split(' ')[1]!
  }
  expect([endOf('a', MAX_KEPT_BYTES), endOf('b', 1)]).toEqual(['succeeded', 'lost'])
  first.cancel('a')
  expect(endOf('c', 1)).toBe('succeeded')
})
