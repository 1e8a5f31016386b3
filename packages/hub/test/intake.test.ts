import { onNextTurn } from '@conclave/core'
import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import {
  BATCH_SIZE,
  DEFERRED_INTERVAL_MS,
  Intake,
  MAX_ACCEPTING_TURNS,
  MAX_DEFERRAL_MS,
  RUSH_CLIENTS,
  RUSH_JOBS,
  RUSH_MS,
} from '../src/port/intake.ts'

const nextTurn = () => new Promise<void>(onNextTurn)
const range = (length, from = 0) => Array.from({ length }, (_, i) => from + i)

function scene() {
  const clock = new VirtualClock()
  const intake = new Intake(clock)
  const ran: number[] = []
  intake.open()
  return {
    ...{ clock, intake, ran },
    connect: count => range(count).map(i => intake.addHandshake(() => ran.push(i))),
    defer: count => range(count).forEach(i => intake.defer(() => ran.push(i))),
    /** These clients connect, and send their first requests. */
    arrive: count => range(count).forEach(() => intake.addHandshake(() => {})()),
  }
}

test('intake - a turn serves the oldest and the newest clients, but none that has gone', async () => {
  const { ran, connect } = scene()
  connect(20)[0]()
  await nextTurn()
  expect(ran.splice(0)).toEqual([...range(8, 1), ...range(8, 12)])
  await nextTurn()
  expect(ran).toEqual([9, 10, 11])
})

test('intake - the listen backlog goes first, but cannot starve the handshakes', async () => {
  const { intake, ran, connect } = scene()
  connect(1)
  let turns = 0
  for (; ran.length === 0; turns++) await (intake.onAccepted(), nextTurn())
  expect(turns).toBe(MAX_ACCEPTING_TURNS + 1)
})

test('intake - defers only during a rush, and then works in batches', async () => {
  const { clock, ran, defer, arrive } = scene()
  arrive(RUSH_CLIENTS)
  defer(RUSH_JOBS + 1)
  expect(ran.splice(0)).toEqual(range(RUSH_JOBS + 1))
  arrive(1)
  defer(BATCH_SIZE + 1)
  await clock.advance(RUSH_MS - 1)
  expect(ran).toEqual([])
  await clock.advance(1)
  expect(ran).toEqual(range(BATCH_SIZE))
  await clock.advance(DEFERRED_INTERVAL_MS)
  expect(ran).toEqual(range(BATCH_SIZE + 1))
})

test('intake - a few workers do not wait for a crowd of other clients', () => {
  const { ran, defer, arrive } = scene()
  arrive(RUSH_CLIENTS + 1)
  defer(RUSH_JOBS + 1)
  expect(ran).toEqual(range(RUSH_JOBS))
})

test('intake - a rush lasts for as long as its clients need for their handshakes', async () => {
  const { clock, intake, ran, defer } = scene()
  const requests = range(RUSH_CLIENTS + 1).map(() => intake.addHandshake(() => {}))
  await clock.advance(5 * RUSH_MS)
  for (const request of requests) {
    request()
    defer(1)
  }
  await clock.advance(RUSH_MS - 1)
  expect(ran).toHaveLength(RUSH_JOBS)
  await clock.advance(1 + 2 * DEFERRED_INTERVAL_MS)
  expect(ran).toHaveLength(requests.length)
})

test('intake - the further requests of a client are no rush', () => {
  const { intake, ran, defer } = scene()
  const request = intake.addHandshake(() => {})
  range(RUSH_CLIENTS + 1).forEach(request)
  defer(RUSH_JOBS + 1)
  expect(ran).toHaveLength(RUSH_JOBS + 1)
})

test('intake - an endless rush runs a batch per second, until the jobs have waited too long', async () => {
  const { clock, intake, ran, defer } = scene()
  range(RUSH_CLIENTS + 1).forEach(() => intake.addHandshake(() => {}))
  defer(1_000)
  await clock.advance(MAX_DEFERRAL_MS - 1)
  expect(ran).toEqual(range(RUSH_JOBS + (MAX_DEFERRAL_MS / RUSH_MS - 1) * BATCH_SIZE))
  await clock.advance((1_000 / BATCH_SIZE) * DEFERRED_INTERVAL_MS)
  expect(ran).toEqual(range(1_000))
})
