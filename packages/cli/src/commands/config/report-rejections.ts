import type { ZooKeeper } from '@conclave/client'
import type { ConfigRejections } from '@conclave/recipes'
import { messagesUseNames } from '../../terminal/describe-replica.ts'
import { say } from '../../terminal/output.ts'

/** Writes to the standard error, so that the output stays what programs parse. */
export async function reportRejections(
  zk: ZooKeeper,
  name: string,
  rejections: ConfigRejections | undefined,
): Promise<void> {
  if (rejections === undefined) return
  const { count, processes } = rejections
  const directory = messagesUseNames()
    ? await (await import('@conclave/cluster')).readReplicas(zk)
    : undefined
  say(`Warning: these processes have rejected this version of ${name}, and keep their last valid one:`)
  for (const { process, reason } of processes) say(`  ${directory?.nameOf(process) ?? process}  ${reason}`)
  if (count > processes.length) say(`  and ${count - processes.length} more`)
}
