// The backlog of three hubs without a store fills.
// @module-tag root
// @module-tag cc
// @module-tag haproxy
// @module-tag apache-zookeeper

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { PATIENCE } from '../../../bench/machines/three-machines.ts'
import { SickSite } from './support/sick-site.ts'

test("backlog - a warning comes before the hubs' 128 MiB", { timeout: 900_000 }, async () => {
  await using site = new SickSite()
  const leading = await site.startWith('leading')
  const fill = async (count: number) => {
    for (let at = 0; at < count; at++) await site.ask(`/fill/${at}`)
  }
  const isWarned = async () =>
    JSON.parse((await site.operate('status', '--json')).stdout).problems.some(
      ({ kind }) => kind === 'backlogFull',
    )
  // These are about 70 % of the limit, and then about 90 %.
  await fill(23)
  expect(await isWarned()).toBe(false)
  await fill(7)
  await eventually(isWarned, { ...PATIENCE, what: 'the warning' })
  const doctor = await site.operate('doctor')
  expect([(await doctor.ended).code, doctor.stdout]).toEqual([0, expect.stringContaining('128 MiB')])
  await site.untilServing()
  await site.proveRedundancy(leading)
  await site.expectNothingLost()
})
