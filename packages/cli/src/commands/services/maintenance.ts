import { ConclaveError, forShell } from '@conclave/core'
import { Command } from 'commander'
import { auditChange } from '../../connecting/audit-change.ts'
import { say } from '../../terminal/output.ts'
import { addRegistryOptions, withRegistry, type RegistryValues } from './registry.ts'

interface MaintenanceOptions extends RegistryValues {
  readonly end?: true
}

/** `conclave services maintenance`: takes an instance out of service, or puts it back. */
export function maintenanceCommand(): Command {
  return addRegistryOptions(
    new Command('maintenance')
      .argument('<service>', 'the service name')
      .argument('<instance>', "the instance ID, as shown by 'conclave services list'"),
  )
    .description('put an instance in maintenance mode, so that clients avoid it')
    .option('--end', 'end maintenance mode')
    .action(maintain)
}

async function maintain(
  service: string,
  id: string,
  options: MaintenanceOptions,
  command: Command,
): Promise<void> {
  await withRegistry(options, command, async (registry, zk) => {
    if (!(await registry.setMaintenance(service, id, options.end !== true))) {
      const message = `there is no instance '${id}' of ${service}: 'conclave services list ${forShell(service)}' shows all`
      throw new ConclaveError(message, { code: 'NO_INSTANCE' })
    }
    const action = options.end ? 'maintenance.end' : 'maintenance.begin'
    await auditChange(zk, action, options.path, { service, instance: id })
    say(options.end ? `Clients use ${id} again.` : `Clients avoid ${id} until you repeat this with --end.`)
  })
}
