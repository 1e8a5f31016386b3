import { expect, test } from 'vitest'
import { MAX_SUSPECTS, ReachabilityMachine } from '../../src/problems/reachability-machine.ts'

const REFUSED = { name: 'Error', code: 'ECONNREFUSED' }
const callee = { endpoint: { host: '10.0.0.2', port: 80 }, instanceId: 'a' }
const REPORT = { type: 'report', failures: [{ address: '10.0.0.2:80', error: REFUSED }] }
const WITHDRAWAL = { type: 'report', failures: [] }

/** A machine whose one call has had no answer. */
function called() {
  const machine = new ReachabilityMachine()
  let nowMs = 0
  machine.step({ type: 'called', callee, nowMs })
  const tick = (afterMs: number, sessionTimeoutMs?: number) =>
    machine.step({ type: 'ticked', nowMs: (nowMs += afterMs), sessionTimeoutMs })
  const settle = (probe, error?) => machine.step({ type: 'probed', probe, error, nowMs })
  /** Fails each probe for this time, and returns the reports. */
  const fail = (durationMs: number, sessionTimeoutMs = 4_000) =>
    Array.from({ length: durationMs / 500 }, () =>
      tick(500, sessionTimeoutMs).flatMap(probe => settle(probe, REFUSED)),
    ).flat()
  return { machine, tick, settle, fail }
}

test('reachability - an answered call needs no probe', () => {
  const { machine, tick } = called()
  expect(tick(500, 4_000)).toEqual([])
  expect(machine.step({ type: 'answered', callee })).toEqual([])
  expect([machine.isIdle, tick(5_000, 4_000)]).toEqual([true, []])
})

test('reachability - a slow handler is no problem, because its port accepts the probe', () => {
  const { machine, tick, settle } = called()
  expect(settle(tick(60_000, 4_000)[0])).toEqual([])
  expect(machine.isIdle).toBe(true)
})

test('reachability - reports once after ten seconds of failed probes, and withdraws at an answer', () => {
  const { machine, fail } = called()
  expect(fail(10_500)).toEqual([])
  expect(fail(500)).toEqual([REPORT])
  expect(fail(60_000)).toEqual([])
  expect(machine.step({ type: 'declined', callee })).toEqual([])
  expect(machine.step({ type: 'answered', callee })).toEqual([WITHDRAWAL])
})

test('reachability - withdraws without a further call', () => {
  const { tick, settle, fail } = called()
  fail(11_000)
  expect(settle(tick(2_000, 4_000)[0])).toEqual([WITHDRAWAL])
})

test('reachability - outlasts the session of a dead replica', () => {
  const { fail } = called()
  expect(fail(33_000, 30_000)).toEqual([])
  expect(fail(2_000, 30_000)).toEqual([REPORT])
})

test('reachability - an outage of the servers restarts the clock, but keeps a report', () => {
  const { tick, fail } = called()
  fail(9_000)
  expect(tick(60_000)).toEqual([])
  expect(fail(10_000)).toEqual([])
  expect(fail(500)).toEqual([REPORT])
  expect([...tick(60_000), ...fail(20_000)]).toEqual([])
})

test('reachability - a pause of the caller is no outage', () => {
  const { tick, settle } = called()
  const [probe] = tick(1_000, 4_000)
  expect(tick(60_000, 4_000)).toEqual([])
  expect(settle(probe, REFUSED)).toEqual([])
})

test('reachability - ignores a probe that an answer has overtaken', () => {
  const { machine, tick, settle, fail } = called()
  fail(10_500)
  const [probe] = tick(500, 4_000)
  machine.step({ type: 'answered', callee })
  machine.step({ type: 'called', callee, nowMs: 11_000 })
  expect([...settle(probe, REFUSED), ...fail(10_500)]).toEqual([])
})

test('reachability - follows a bounded number of addresses', () => {
  const { machine, tick } = called()
  for (let port = 1; port < 1_000; port++)
    machine.step({ type: 'called', callee: { endpoint: { host: 'other', port } }, nowMs: 0 })
  expect(tick(1_000, 4_000)).toHaveLength(MAX_SUSPECTS)
})
