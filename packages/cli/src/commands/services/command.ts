import { Command } from 'commander'
import { listCommand } from './list.ts'
import { maintenanceCommand } from './maintenance.ts'
import { registerCommand } from './register.ts'
import { serveCommand } from './serve.ts'
import { watchCommand } from './watch.ts'

/** `conclave services`: the service registry, for people and for programs that do not use Conclave. */
export function servicesCommand(): Command {
  return new Command('services')
    .description('discover services, and register programs as service instances')
    .addCommand(listCommand())
    .addCommand(watchCommand())
    .addCommand(registerCommand())
    .addCommand(maintenanceCommand())
    .addCommand(serveCommand())
    .addHelpText(
      'after',
      `
Examples:
  $ conclave services register web --port 8080 -- node server.js
  $ conclave services list
  $ conclave services maintenance web 3f2a
  $ conclave services serve --consul 8500 --eureka 8761 --dns 8600`,
    )
}
