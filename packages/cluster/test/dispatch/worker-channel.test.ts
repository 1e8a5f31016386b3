import { deferred } from '@conclave/core'
import { settle, VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { WorkerChannel } from '../../src/dispatch/links/worker-channel.ts'
import { OpenAborts } from '../../src/dispatch/ownership/open-aborts.ts'
import { Driver } from '../support/dispatch-driver.ts'

function open(workerId = 'w') {
  const clock = new VirtualClock()
  const sent: unknown[] = []
  const send = (message: unknown) => sent.push(message)
  const link = { send, sendSoon: send, sendLazily: send }
  return { clock, sent, channel: new WorkerChannel(workerId, link as never, clock) }
}

test.for([
  ['arrive', ['hurry', 'dismiss']],
  ['fail', ['dismiss']],
  ['outlast the link', []],
] as const)('channel - keeps the order behind data that %s', async ([how, types]) => {
  const { sent, channel } = open('node/a/b')
  const data = deferred<void>()
  channel.waitFor(data.promise, () => channel.write({ type: 'hurry' }, []))
  channel.send({ type: 'dismiss' })
  expect(sent).toEqual([])
  if (how === 'outlast the link') channel.close()
  if (how === 'fail') data.reject(new Error('deposed'))
  else data.resolve()
  await settle()
  expect(sent).toEqual(types.map(type => ({ pool: 'a/b', type })))
})

test('channel - counts the silence from the oldest unanswered recall', async () => {
  const { clock, channel } = open()
  for (const ids of [['j'], []]) {
    channel.recallStrictly(ids)
    await clock.advance(10)
  }
  expect([channel.silentMs, channel.onRecalled()]).toEqual([20, true])
  expect([channel.silentMs, channel.onRecalled()]).toEqual([10, false])
  expect([channel.silentMs, channel.answer]).toEqual([0, undefined])
})

test('channel - sends the journal entries of one commit in one message per backlog', async () => {
  const { sent, channel } = open()
  for (const [index, id] of ['a', 'b', 'a'].entries()) channel.tellAttempt(id, index, '[]')
  await settle()
  expect(sent).toMatchObject([{ items: [0, 2] }, { items: [1] }])
})

test('an abort - is repeated on each link until the worker answers', async () => {
  let link = open()
  const links = { isGone: () => false, channelTo: () => link.channel }
  const aborts = new OpenAborts(new Driver().machine.holdings, links as never)
  const proof = aborts.stopped({
    queue: 'q',
    holder: { workerId: 'w', backlogId: 'k', index: 7, tenure: 'lease' },
  })
  aborts.registry.resolve()
  await settle()
  link.channel.close()
  link = open()
  aborts.onChange('w')
  await settle()
  expect(link.sent).toMatchObject([{ type: 'release', jobId: 'k', indexes: [7] }, { type: 'recall' }])
  expect(aborts.isEmpty).toBe(false)
  link.channel.onRecalled()
  expect([await proof, aborts.isEmpty]).toEqual(['told', true])
})
