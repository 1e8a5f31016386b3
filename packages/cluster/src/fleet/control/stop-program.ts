import type { ZooKeeper } from '@conclave/client'
import { UsageError, type Logger } from '@conclave/core'
import { AuditTrail } from '../../base/audit/audit-trail.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { ClusterLayout, type ClusterZnodes } from '../../base/znodes/layout.ts'
import { checkProgramName, programPath } from '../records/program-records.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { programOfRestartRecord, restartRecordPath } from '../records/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { readAgents } from './fleet-view.ts'
import { namesOf } from './programs.ts'
import { readRestartRecord } from './restart-request.ts'

/** Stops a named program on all hosts, or lets it run again. It does not wait for the agents. Throws `UsageError`. */
export async function storeStop(
  znodes: ClusterZnodes & { readonly logger?: Logger | undefined },
  name: string,
  isStopped: boolean,
): Promise<void> {
  const { zk, layout, logger } = znodes
  checkProgramName(String(name))
  const all = await readAgents(znodes, undefined, ({ program }) => isStopped && program === name)
  const agents = all.filter(({ program }) => program === name)
  const isKnown = agents.length > 0 || (await zk.exists(programPath(layout, name))) !== null
  if (!isKnown && !(await readRestartRecord(znodes, name)).isStopped)
    throw new UsageError(
      `no agent runs the program '${name}'; the named programs are: ${namesOf(all).join(', ') || 'none'}`,
    )
  await writeStop(znodes, name, isStopped)
  await new AuditTrail(zk, layout, logger).record(isStopped ? 'program.stop' : 'program.start', name)
}

/** Like `storeStop`, also for a program that the cluster does not know yet. */
export async function writeStop(
  znodes: ClusterZnodes,
  name: string,
  isStopped: boolean,
  signal?: AbortSignal,
): Promise<void> {
  const { zk, layout } = znodes
  const path = restartRecordPath(layout, name)
  const write = async (): Promise<true> => {
    const { version, ...record } = await readRestartRecord(znodes, name, signal)
    const data = encodeRecord({ ...record, isStopped: isStopped || undefined })
    if (version === undefined) await zk.ensurePath(layout.fleet)
    await (version === undefined
      ? zk.create(path, data)
      : zk.setData(path, data, { expectedVersion: version }))
    return true
  }
  let isWritten: true | undefined
  while (!isWritten)
    isWritten = await untilAnswered(zk, write, signal).catch(
      ignoring('BAD_VERSION', 'NODE_EXISTS', 'NO_NODE'),
    )
}

/** Also returns the programs that a status leaves out, because they have neither an agent nor a target. @internal */
export async function readStoppedPrograms(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
): Promise<string[]> {
  const layout = new ClusterLayout(cluster)
  const fleet = await untilAnswered(zk, () => zk.getChildren(layout.fleet), signal).catch(ignoring('NO_NODE'))
  const names = (fleet?.children ?? []).flatMap(child => programOfRestartRecord(child) ?? []).sort()
  const records = await Promise.all(names.map(name => readRestartRecord({ zk, layout }, name, signal)))
  return names.filter((_, index) => records[index]!.isStopped)
}
