import type { ConfigRejections } from '@conclave/recipes'
import { say } from '../../terminal/output.ts'

/** Writes to the standard error, so that the output stays what programs parse. */
export function reportRejections(name: string, rejections: ConfigRejections | undefined): void {
  if (rejections === undefined) return
  const { count, processes } = rejections
  say(`Warning: these processes have rejected this version of ${name}, and keep their last valid one:`)
  for (const { process, reason } of processes) say(`  ${process}  ${reason}`)
  if (count > processes.length) say(`  and ${count - processes.length} more`)
}
