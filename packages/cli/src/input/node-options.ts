import type { Command } from 'commander'
import type { NodeExports } from '@conclave/host/local-cluster/node-exports'
import type { PortRange } from '@conclave/host/base/port-range'
import { envFileOption } from './env-file.ts'
import { addHealthOptions, type HealthValues } from './health-options.ts'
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
