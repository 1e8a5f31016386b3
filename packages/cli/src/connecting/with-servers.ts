import type { ConnectOptions, ZooKeeper } from '@conclave/client'
import type { Command } from 'commander'
import { connectionOf, type ConnectionValues } from '../input/connection-options.ts'
import { interruptSignal } from '../interrupt.ts'
import { verboseLogger } from '../input/options.ts'

export type ServerConnection = Pick<ConnectOptions, 'signal' | 'waitForServer'>

/** Connects to the servers for `use`. */
export async function withServers(
  values: ConnectionValues & ServerConnection,
  command: Command,
  use: (zk: ZooKeeper) => Promise<void>,
): Promise<void> {
  const { ZooKeeper } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('./explain-connecting.ts')
  const { signal = interruptSignal(), waitForServer } = values
  const connection = connectionOf(values)
  const { connect, ...others } = connection
  const connecting = ZooKeeper.connect(connect, {
    ...others,
    ...verboseLogger(command),
    signal,
    waitForServer,
  })
  await using zk = await explainConnecting(connection, connecting)
  await use(zk)
}
