import { Option, type Command } from 'commander'
import { wholeNumber } from './quantities.ts'

export interface HealthValues {
  readonly healthPort?: number
  readonly healthHost?: string
}

/** Adds the options for the probes of a supervisor. */
export function addHealthOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--health-port <number>', 'serve GET /livez and GET /readyz on this port, for probes')
        .argParser(wholeNumber(0, 65_535))
        .env('CONCLAVE_HEALTH_PORT'),
    )
    .addOption(
      new Option(
        '--health-host <address>',
        'the listen address for --health-port (default: --host, or 127.0.0.1)',
      ).env('CONCLAVE_HEALTH_HOST'),
    )
}
