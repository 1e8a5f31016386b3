import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeProgram, programAt, type ProgramRecord } from '../../fleet/records/program-records.ts'
import { updateProgram } from '../../fleet/control/update-program.ts'
import type { Moment } from './backup-records.ts'
import type { ZnodeCopier } from './znode-copier.ts'

/** Throws `NewerFormatError`. */
export async function readTargets(copier: ZnodeCopier): Promise<Moment['programs']> {
  const paths = (await copier.list(copier.layout.fleet)).filter(path => programAt(path) !== undefined)
  const targets: [string, ProgramRecord][] = []
  for await (const [path, znode] of copier.readAll(paths)) {
    const record = decodeProgram(znode?.data ?? null, path)
    // The leader learns the queues again.
    if (record !== undefined) targets.push([programAt(path)!, { target: record.target }])
  }
  return targets.length === 0 ? undefined : Object.fromEntries(targets)
}

/** An existing target stays, because it describes the hosts that run now. */
export async function restoreTargets(
  cluster: ClusterZnodes,
  { programs = {} }: Moment,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (const [name, saved] of Object.entries(programs))
    await updateProgram(cluster, name, record => record ?? saved, signal)
}
