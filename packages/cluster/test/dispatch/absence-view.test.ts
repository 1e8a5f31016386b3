import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { AbsenceView } from '../../src/dispatch/ownership/absence-view.ts'
import type { PublishedAbsences } from '../../src/base/members/unreachable-workers.ts'
import { LeaderRig } from '../support/leader-rig.ts'

/** Each worker has one task, and has just become unreachable. */
function start(place: 'job' | 'queue', options: object, leasesMs: Record<string, number>) {
  const [rig, clock, ids] = [new LeaderRig(), new VirtualClock(), Object.keys(leasesMs)]
  const sinceMs = clock.nowMs()
  const [published, logged]: [PublishedAbsences[], unknown[]] = [[], []]
  for (const id of ids) rig.link(id)
  rig.start(place, ids.length, options)
  const view = new AbsenceView({
    clock,
    logger: { log: (_level, _message, fields) => logged.push(fields) },
    holdings: rig.driver.machine.holdings,
    links: {
      outageOf: () => ({ sinceMs, sessionTimeoutMs: 180_000 }),
      unreachable: () =>
        ids.map(workerId => ({ workerId, endpoint: { host: workerId, port: 1 }, reason: 'refused' })),
    },
    leases: {
      holders: {
        heardAtMsOf: () => sinceMs,
        isSilent: () => true,
        hasGrace: () => false,
        wasGivenUp: () => false,
      },
      endsAtMsOf: id => sinceMs + leasesMs[id]!,
    },
    publish: (_, absences) => published.push(absences),
  })
  view.onChange()
  return { clock, view, published, logged }
}

test.for([
  [{}, 1, 1],
  [{}, 0, undefined],
  [{ concurrency: 1 }, 0, 0],
  [{ attempts: 1 }, 1, 180_000],
] as const)('absences - a task with %j and %i ms of lease moves in %s ms', ([options, w, movesInMs]) => {
  const { view } = start('queue', options, { w })
  expect([view.ofQueue('q'), view.ofQueue('other')]).toEqual([[{ workerId: 'w', agoMs: 0, movesInMs }], []])
})

test('absences - name the worker for which a job waits longest, and are logged once', async () => {
  const { clock, view, published, logged } = start(
    'job',
    { concurrency: 3 },
    { a: 1_000, b: 3_000, c: 2_000 },
  )
  view.onChange()
  await clock.advance(50)
  expect(published).toMatchObject([{ jobs: [[expect.any(String), { workerId: 'b' }]] }])
  view.onChange()
  await clock.advance(50)
  expect(logged).toMatchObject(['a', 'b', 'c'].map(workerId => ({ workerId, address: `${workerId}:1` })))
})
