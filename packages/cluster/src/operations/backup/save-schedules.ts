import type { Znode } from '../../base/znodes/requests.ts'
import type { Cut } from './save-queues.ts'
import type { ZnodeCopier } from './znode-copier.ts'

/** By path. */
export type ScheduleZnodes = ReadonlyMap<string, Znode>

export async function readSchedules(copier: ZnodeCopier): Promise<ScheduleZnodes> {
  const schedules = new Map<string, Znode>()
  for await (const [path, znode] of copier.walk(await copier.list(copier.layout.schedules)))
    schedules.set(path, znode)
  return schedules
}

/**
 * Returns the schedules as they were at the cut, from a reading before it and one after it. A schedule changes in the transaction
 * that starts a run, so any other version would repeat or lose a run. Returns `undefined` if neither reading has the right one.
 */
export function schedulesAt(
  { zxid }: Cut,
  before: ScheduleZnodes,
  after: ScheduleZnodes,
): ScheduleZnodes | undefined {
  const schedules = new Map<string, Znode>()
  for (const [path, late] of after) {
    const early = before.get(path)
    if (late.stat.czxid > zxid) continue
    if (late.stat.mzxid <= zxid) schedules.set(path, late)
    else if (early?.stat.czxid === late.stat.czxid && early.stat.version + 1 === late.stat.version)
      schedules.set(path, early)
    else return undefined
  }
  return schedules
}
