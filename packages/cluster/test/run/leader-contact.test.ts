import { nodeClock, realClock } from '@conclave/core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CONTACT_MS, LeaderContact } from '../../src/run/permit/leader-contact.ts'

function start() {
  const time = { ms: 0, suspendedMs: 0 }
  vi.spyOn(realClock, 'nowMs').mockImplementation(() => time.ms)
  vi.spyOn(nodeClock, 'wallMs').mockImplementation(() => time.ms + time.suspendedMs)
  onTestFinished(() => void vi.restoreAllMocks())
  const contact = new LeaderContact(() => {})
  const answerAfter = (ms: number) => {
    expect(contact.check()).not.toBe(true)
    expect(contact.takePing()).toBe(true)
    time.ms += ms
    contact.onPong(0)
  }
  return { time, contact, answerAfter }
}

test('leader contact - lasts from the ping, and is renewed before it ends', () => {
  const { time, contact, answerAfter } = start()
  answerAfter(100)
  expect([contact.check(), contact.takePing()]).toEqual([true, false])
  time.ms = CONTACT_MS - 1
  expect([contact.check(), contact.takePing()]).toEqual([true, true])
  time.ms = CONTACT_MS
  expect(contact.check()).not.toBe(true)
})

test('leader contact - a late answer counts only after another late answer', () => {
  const { contact, answerAfter } = start()
  answerAfter(CONTACT_MS)
  answerAfter(CONTACT_MS)
  expect(contact.check()).toBe(true)
})

test('leader contact - ends with the link, and while the machine is suspended', () => {
  const { time, contact, answerAfter } = start()
  answerAfter(0)
  contact.onRelinked()
  answerAfter(0)
  time.suspendedMs = CONTACT_MS
  expect(contact.check()).not.toBe(true)
})
