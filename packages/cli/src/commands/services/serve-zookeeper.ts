import type { HubGrant, ZooKeeper } from '@conclave/client'
import { isLoopback, UsageError, type Logger } from '@conclave/core'
import type { PortTrust, ZooKeeperPort } from '@conclave/launcher'

// The option `--zookeeper` of `conclave services serve`.

export interface ZooKeeperValues {
  readonly zookeeper?: number
  readonly zookeeperTrust?: PortTrust
  readonly host: string
  readonly readOnly?: true
}

/** Throws `UsageError`, before the command connects. */
export async function checkZooKeeperValues(
  { zookeeper, zookeeperTrust }: ZooKeeperValues,
  connect: string | undefined,
): Promise<void> {
  const { isHubUrl } = await import('@conclave/client')
  if (zookeeper === undefined && zookeeperTrust !== undefined)
    throw new UsageError('--zookeeper-trust needs --zookeeper')
  if (zookeeper !== undefined && !isHubUrl(connect))
    throw new UsageError(
      "--zookeeper needs the URL of a hub in --connect or CONCLAVE_CONNECT; without a hub, use the port of your servers or of 'conclave server'",
    )
}

/** Returns `undefined` without `--zookeeper`. Throws `UsageError` and `ListenError`. */
export async function serveZooKeeper(
  zk: ZooKeeper,
  { zookeeper: port, zookeeperTrust: trust = 'owner', host, readOnly }: ZooKeeperValues,
  logger: Logger,
): Promise<ZooKeeperPort | undefined> {
  if (port === undefined) return undefined
  const { hubOf } = await import('@conclave/client')
  const { openZooKeeperPort } = await import('@conclave/launcher')
  checkGrant(hubOf(zk)!.grant!, readOnly === true)
  // ZooKeeper's protocol has no token, so other machines never get this port.
  const endpoint = { host: isLoopback(host) ? host : '127.0.0.1', port }
  return openZooKeeperPort(zk, { endpoint, trust, logger })
}

export function describeZooKeeperPort(address: string, { zookeeperTrust }: ZooKeeperValues): string {
  const who = zookeeperTrust === 'everybody' ? 'every user of this machine' : 'this user and root'
  return `ZooKeeper is at ${address}, for ${who}`
}

function checkGrant({ name, scope }: HubGrant, isReadOnly: boolean): void {
  const secret = `the secret '${name}' has the scope ${scope}`
  if (scope === 'add' || scope === 'figures')
    throw new UsageError(`--zookeeper needs a secret that may read znodes, but ${secret}`)
  if (isReadOnly && scope !== 'read')
    throw new UsageError(`--zookeeper with --read-only needs a secret with the scope read, but ${secret}`)
}
