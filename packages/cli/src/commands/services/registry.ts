import type { ZooKeeper } from '@conclave/client'
import { formatEndpoint } from '@conclave/core'
import type { ServiceInstance, ServiceRegistry } from '@conclave/discovery'
import { Option, type Command } from 'commander'
import { addConnectionOptions, type ConnectionValues } from '../../input/connection-options.ts'
import { joinShown, paint, type Shown } from '../../terminal/shown.ts'
import { withRunningServers } from '../../connecting/with-running-servers.ts'
import { checkPath } from '../../input/znode-path.ts'

// Helpers that the subcommands of `conclave services` share.

export interface RegistryValues extends ConnectionValues {
  readonly path: string
}

export function addRegistryOptions(command: Command): Command {
  return addConnectionOptions(command).addOption(
    new Option('--path <path>', "the registry's znode path")
      .default('/services')
      .argParser((path: string) => checkPath(path)),
  )
}

/** For the commands that write instances. */
export function formatOption(): Option {
  return new Option(
    '--format <readers>',
    'write instances for plain Apache Curator, or for Spring Cloud ZooKeeper',
  )
    .choices(['curator', 'spring'])
    .default('curator')
}

/** Connects to the registry for `use`. */
export async function withRegistry(
  values: RegistryValues,
  command: Command,
  use: (registry: ServiceRegistry, zk: ZooKeeper) => Promise<void>,
): Promise<void> {
  const { ServiceRegistry } = await import('@conclave/discovery')
  await withRunningServers(values, command, zk => use(new ServiceRegistry(zk, values.path), zk))
}

/** Formats an instance as one human-readable line. */
export function describeInstance(instance: ServiceInstance): Shown {
  const { id, address, port, sslPort, status, zone, weight, tags } = instance
  const usedPort = sslPort ?? port
  const words = [
    id,
    usedPort === null ? address : formatEndpoint({ host: address, port: usedPort }),
    status === 'up'
      ? paint('up', 'good')
      : paint(instance.isFailing ? 'failing' : 'in maintenance', 'warning'),
    zone === null ? '' : `zone ${zone}`,
    weight === 1 ? '' : `weight ${weight}`,
    tags.join(', '),
  ]
  return joinShown(
    words.filter(word => word !== ''),
    '  ',
  )
}
