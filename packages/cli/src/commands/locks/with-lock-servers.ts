import type { ZooKeeper } from '@conclave/client'
import type { Command } from 'commander'
import { connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { interruptSignal } from '../../interrupt.ts'

/** Connects for `use`, and starts the embedded server if necessary. */
export async function withLockServers(
  values: ConnectionValues,
  command: Command,
  use: (zk: ZooKeeper) => Promise<void>,
): Promise<void> {
  const { ZooKeeper } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const connection = connectionOf(values)
  const { connect, ...others } = connection
  const connecting = ZooKeeper.connect(connect, {
    ...others,
    ...verboseLogger(command),
    signal: interruptSignal(),
  })
  await using zk = await explainConnecting(connection, connecting)
  await use(zk)
}
