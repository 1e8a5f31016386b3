import type { Damage } from '../../../base/znodes/damage.ts'
import { parseInboxName } from '../../model/inbox-frame.ts'
import { decodeUsage, NO_TALLY, NO_USAGE } from '../../model/inbox-usage.ts'
import { publishesUsage } from '../../model/leader-address.ts'
import { LOST } from '../../model/lost.ts'
import type { RecordReader } from './record-reader.ts'

/**
 * Finds out whether frames have left the inbox before a leader has read them. The tally counts each frame,
 * and a leader deletes a frame only after its usage covers that count. `serial` is what the usage covers.
 */
export async function checkInbox(
  reader: RecordReader,
): Promise<{ readonly serial: number; readonly damage: readonly Damage[] }> {
  const { inbox, usage: usagePath, keeper: addressPath, head: headPath, log: logPath } = reader.layout
  // In this order, a frame that comes or goes meanwhile never counts as missing.
  const [tally, frames, usage, leader, log] = await Promise.all([
    reader.read(inbox).catch(ignore),
    reader.list(inbox).catch(ignore),
    reader.read(usagePath).catch(ignore),
    reader.read(addressPath).catch(ignore),
    reader.list(logPath).catch(ignore),
  ])
  const covered = decodeUsage(usage?.data, NO_USAGE)
  const { serial } = covered
  const present = frames?.children.filter(name => parseInboxName(name) !== undefined).length ?? Infinity
  const missing = decodeUsage(tally?.data, NO_TALLY).serial - serial - present
  if (missing <= 0) return { serial, damage: [] }
  const isUsageCurrent =
    covered === NO_USAGE
      ? log?.children.length === 0 && (await reader.read(headPath).catch(ignore))?.stat.dataLength === 0
      : publishesUsage(leader?.data ?? null)
  const problem = `lacks ${missing === 1 ? '1 batch' : `${missing} batches`}`
  return { serial, damage: isUsageCurrent ? [{ path: inbox, problem, ...LOST.inbox }] : [] }
}

/** The code that needs the znode reports a refused read. */
function ignore(): undefined {
  return undefined
}
