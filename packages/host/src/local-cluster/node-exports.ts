import type { JoinOptions, PartitionOptions, ValueStore } from '@conclave/cluster'
import { loadExport, type ExportKind } from '../modules/load-export.ts'

/** The options of a node that contain functions. Each names an export as `file#name`, so that any process can load it. */
export interface NodeExports {
  /** The export for `JoinOptions.partitions`, such as `./stream.js#partitions`. */
  readonly partitions?: string | undefined
  /** The export for `JoinOptions.valueStore`, such as `./store.js#store`. */
  readonly valueStore?: string | undefined
}

// `joinCluster` checks the details of both.
const PARTITIONS: ExportKind<PartitionOptions> = {
  noun: 'partitions',
  advice: 'export an object with a count and a function run',
  matches: (value): value is PartitionOptions => 'run' in value,
}
const VALUE_STORE: ExportKind<ValueStore> = {
  noun: 'store',
  advice: 'export an object with the functions put, get and delete',
  matches: (value): value is ValueStore => 'get' in value,
}

/** Throws `UsageError` if an export is missing or wrong. */
export async function loadNodeExports({
  partitions,
  valueStore,
}: NodeExports): Promise<Pick<JoinOptions, keyof NodeExports>> {
  return {
    partitions: partitions === undefined ? undefined : await loadExport(partitions, PARTITIONS),
    valueStore: valueStore === undefined ? undefined : await loadExport(valueStore, VALUE_STORE),
  }
}
