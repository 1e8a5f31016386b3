import { UsageError, type Logger } from '@conclave/core'
import { AuditTrail } from '../../base/audit/audit-trail.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { checkProgramName, programPath } from '../../base/znodes/program-records.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { restartRecordPath } from '../../base/znodes/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { readAgents } from './fleet-view.ts'
import { ignoresStop, namesOf } from './programs.ts'
import { readRestartRecord } from './restart-request.ts'

/** Stops a named program on all hosts, or lets it run again. It does not wait for the agents. Throws `UsageError`. */
export async function storeStop(
  znodes: ClusterZnodes & { readonly logger?: Logger | undefined },
  name: string,
  isStopped: boolean,
): Promise<void> {
  const { zk, layout, logger } = znodes
  checkProgramName(String(name))
  const all = await readAgents(znodes)
  const agents = all.filter(({ program }) => program === name)
  const old = agents.find(ignoresStop)
  if (isStopped && old !== undefined)
    throw new UsageError(
      `the agent on ${old.host} is older than 0.8.0, and would keep ${name} running; upgrade it`,
    )
  const path = restartRecordPath(layout, name)
  const isKnown = agents.length > 0 || (await zk.exists(programPath(layout, name))) !== null
  const write = async (): Promise<true> => {
    const { version, ...record } = await readRestartRecord(znodes, name)
    if (!isKnown && !record.isStopped)
      throw new UsageError(
        `no agent runs the program '${name}'; the named programs are: ${namesOf(all).join(', ') || 'none'}`,
      )
    const data = encodeRecord({ ...record, isStopped: isStopped || undefined })
    if (version === undefined) await zk.ensurePath(layout.fleet)
    await (version === undefined
      ? zk.create(path, data)
      : zk.setData(path, data, { expectedVersion: version }))
    return true
  }
  let isWritten: true | undefined
  while (!isWritten)
    isWritten = await untilAnswered(zk, write).catch(ignoring('BAD_VERSION', 'NODE_EXISTS', 'NO_NODE'))
  await new AuditTrail(zk, layout, logger).record(isStopped ? 'program.stop' : 'program.start', name)
}
