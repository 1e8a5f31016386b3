import { InvalidArgumentError, Option, type Command } from 'commander'
import type { Endpoint } from '@conclave/core'
import { storeOption } from '../../input/options.ts'
import { positiveDuration, size, wholeNumber } from '../../input/quantities.ts'
import { dashboardTrustOption, type DashboardTrust } from '../../input/trust-option.ts'
import { checkName } from '../../input/znode-path.ts'

export const KEY_VARIABLE = 'CONCLAVE_HUB_KEY'
export const ACCESS_VARIABLE = 'CONCLAVE_HUB_ACCESS'
export const PEERS_VARIABLE = 'CONCLAVE_HUB_PEERS'
export const STORE_VARIABLE = 'CONCLAVE_STORE_URL'

/** Environment variables of a hub. */
export type Variables = Readonly<Record<string, string | undefined>>

export interface HubValues {
  readonly data?: string
  readonly host?: string
  readonly peers?: string
  readonly self?: string
  readonly memory?: number
  readonly machine?: string
  readonly connect?: string
  readonly port?: number
  readonly address?: Endpoint
  readonly cluster?: string
  readonly store?: string
  readonly dashboardHost: string
  readonly dashboardPort?: number
  readonly dashboardTrust?: DashboardTrust
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly backups?: string
  readonly backupEvery?: number
  readonly backupsKept?: number
  readonly restore?: string
  readonly workerTimeout?: number
  readonly clientConfig?: string
}

export const portNumber: (text: string) => number = wholeNumber(0, 65_535)

/** Each setting has a variable, so that a container needs no file. */
export function addHubOptions(command: Command): Command {
  const options = [
    new Option('--data <folder>', "the data folder (default: this project's data folder, as with embedded:)"),
    new Option(
      '--host <address>',
      'the listen address for applications; 0.0.0.0 or :: for all interfaces (default: 127.0.0.1, or all with --peers)',
    ),
    new Option(
      '-p, --port <number>',
      'the port for applications and health probes (default: PORT, or 7000)',
    ).argParser(portNumber),
    new Option(
      '--address <host:port>',
      'the address to advertise in new URLs, for use behind NAT or a proxy (default: this host and --port)',
    ).argParser(address),
    new Option(
      '--cluster <name>',
      "the cluster name (default: the folder's only cluster, or default)",
    ).argParser(checkName),
    new Option(
      '--peers <hosts>',
      "run as one of three hubs, which reach each other at these addresses: 'hub1,hub2,hub3'",
    ),
    new Option(
      '--self <host>',
      "this hub's entry in --peers (default: the one that matches this machine's name or address)",
    ),
    new Option(
      '--memory <size>',
      "the memory budget for a hub with --peers (default: all of the machine's or container's memory)",
    ).argParser(size),
    new Option(
      '--machine <name>',
      'the machine that runs this container; hubs with --peers report a risk if two of them name the same',
    ),
    new Option('--connect <servers>', 'use an existing ZooKeeper ensemble instead of running a server'),
    new Option('--dashboard-host <address>', 'the listen address for the dashboard and metrics').default(
      '127.0.0.1',
    ),
    new Option(
      '--dashboard-port <number>',
      'the port for the dashboard and metrics (default: --port plus 1)',
    ).argParser(portNumber),
    dashboardTrustOption(),
    new Option('--tls-cert <file>', 'serve the dashboard over HTTPS, with this PEM certificate chain'),
    new Option('--tls-key <file>', 'the private key for --tls-cert'),
    new Option(
      '--backups <folder>',
      'write periodic backups to this folder or to s3://bucket/prefix (default: no backups)',
    ),
    new Option('--backup-every <duration>', 'the backup interval (default: 1h)').argParser(positiveDuration),
    new Option('--backups-kept <count>', 'how many backups to keep (default: 24)').argParser(wholeNumber(1)),
    new Option(
      '--restore <file>',
      'initialize a new data folder from this backup, including its key and secrets',
    ),
    new Option(
      '--worker-timeout <duration>',
      'how long an unreachable worker keeps its tasks; sets both the lease and the grace period (default: a 15s lease, and a 3m grace period after a graceful hub shutdown)',
    ).argParser(positiveDuration),
    new Option(
      '--client-config <file>',
      "a JSON file with a protected cluster's auth or sasl settings, and the tls settings for --connect",
    ),
  ]
  for (const option of options)
    command.addOption(option.env(`CONCLAVE_HUB_${option.name().toUpperCase().replaceAll('-', '_')}`))
  return command.addOption(storeOption())
}

function address(text: string): Endpoint {
  const [, host, port] = /^(\[[\da-f:.]+\]|[\w.-]+):(\d{1,5})$/i.exec(text) ?? []
  if (host !== undefined && Number(port) >= 1 && Number(port) <= 65_535)
    return { host: host.replace(/^\[|\]$/g, ''), port: Number(port) }
  throw new InvalidArgumentError('Write a host and a port, such as queue.internal:7000 or [fd00::1]:7000.')
}
