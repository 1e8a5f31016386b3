import { Option, type Command } from 'commander'
import type { NodeExports } from '@conclave/host/local-cluster/node-exports'
import type { PortRange } from '@conclave/host/base/port-range'
import { envFileOption } from './env-file.ts'
import {
  advertisedHostOption,
  checkIntervalOption,
  checkOption,
  clusterOption,
  drainTimeoutOption,
  hostOption,
  labelsOption,
  maxTaskHeapOption,
  partitionsOption,
  portOption,
  priorityOption,
  slotsOption,
  storeOption,
  tasksOption,
  threadsOption,
  valuesFolderOption,
  valueStoreOption,
} from './options.ts'
import { wholeNumber } from './quantities.ts'

/** The options that `conclave join` and `conclave up` give their nodes. */
export interface NodeValues extends NodeExports, HealthValues {
  readonly cluster: string
  readonly tasks: readonly string[]
  /** These files have been read into `process.env`. */
  readonly envFile?: readonly string[]
  readonly slots?: number
  readonly threads?: number
  readonly maxTaskHeap?: number
  readonly labels?: readonly string[]
  readonly check: readonly string[]
  readonly checkInterval?: number
  readonly priority?: number
  readonly host?: string
  readonly advertisedHost?: string
  readonly port?: PortRange
  readonly store?: string
  readonly valuesFolder?: string
  readonly drainTimeout?: number
}

export function addNodeOptions(command: Command): Command {
  command
    .addOption(clusterOption())
    .addOption(tasksOption())
    .addOption(envFileOption())
    .addOption(slotsOption())
    .addOption(threadsOption())
    .addOption(maxTaskHeapOption())
    .addOption(labelsOption())
    .addOption(checkOption().default([], 'none'))
    .addOption(checkIntervalOption())
    .addOption(priorityOption())
    .addOption(hostOption())
    .addOption(advertisedHostOption())
    .addOption(portOption())
    .addOption(storeOption())
    .addOption(valuesFolderOption())
    .addOption(valueStoreOption())
    .addOption(partitionsOption())
    .addOption(drainTimeoutOption())
  return addHealthOptions(command)
}

interface HealthValues {
  readonly healthPort?: number
  readonly healthHost?: string
}

/** Adds the options for the probes of a supervisor. */
function addHealthOptions(command: Command): Command {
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
