import { isHubUrl } from '@conclave/client'
import { codeOf, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { interruptSignal } from '../../interrupt.ts'
import { listSome } from '../../terminal/describe-backup.ts'
import { print } from '../../terminal/line-writer.ts'
import { toJson, warn } from '../../terminal/output.ts'
import { withLockServers } from './with-lock-servers.ts'

/** `conclave locks unblock` */
export function unblockCommand(): Command {
  return new Command('unblock')
    .description('unblock locks after a restore; stop all earlier holders first')
    .option('--json', 'print one JSON object')
    .action(unblock)
}

async function unblock(_: unknown, command: Command): Promise<void> {
  const { unblockTtlLocks } = await import('@conclave/recipes')
  // `locks` parses `--json` and the options of the connection, wherever they stand.
  const values = command.optsWithGlobals<ConnectionValues & { readonly json?: boolean }>()
  await withLockServers(values, command, async zk => {
    const { released, hidden } = await unblockTtlLocks(zk, interruptSignal()).catch((error: unknown) => {
      if (codeOf(error) !== 'NO_AUTH' || !isHubUrl(connectionOf(values).connect)) throw error
      throw new UsageError("'locks unblock' needs a secret with the scope 'operate'", error)
    })
    if (hidden.length > 0) warn(`not searched, because of missing permissions: ${listSome(hidden)}`)
    const text = `Ended the block, and released ${count(released, 'lock')} of the backup.`
    await print(values.json === true ? toJson({ released }) : text)
  })
}
