import type { ZooKeeper } from '@conclave/client'
import type { Command } from 'commander'
import { connectionOf, type ConnectionValues } from '../input/connection-options.ts'
import { interruptSignal } from '../interrupt.ts'
import { verboseLogger } from '../input/options.ts'

/** This also limits the wait for servers that do not answer. */
const SESSION_TIMEOUT_MS = 4_000

/** Connects for read-only commands that inspect sessions. Starts no embedded server: it would have no sessions. */
export async function withRunningServers(
  values: ConnectionValues,
  command: Command,
  use: (zk: ZooKeeper) => Promise<void>,
): Promise<void> {
  const { resolveTarget, ZooKeeper } = await import('@conclave/host/connect/connect')
  const { checkServerRuns } = await import('./existing-cluster.ts')
  const { explainConnecting } = await import('./explain-connecting.ts')
  const connection = connectionOf(values)
  const { connect, ...others } = connection
  const target = resolveTarget(connect)
  await checkServerRuns(target)
  const connecting = ZooKeeper.connect(target, {
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    ...others,
    ...verboseLogger(command),
    signal: interruptSignal(),
  })
  await using zk = await explainConnecting(connection, connecting)
  await use(zk)
}
