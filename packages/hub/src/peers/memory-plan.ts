import { UsageError } from '@conclave/core'
import type { HubLimits } from '../ensemble/hub-ensemble.ts'

const MIB = 1024 * 1024
/** A machine that is sold with 2 GB shows about 1,800 MiB. */
const MIN_MIB = 1_536
/** A cluster at all its limits has no use for more. */
const MAX_MIB = 10_240

export interface MemoryPlan extends HubLimits {
  readonly heapMib: number
}

/** Divides the memory between a hub and its server. docs/guides/capacity.md has the shares. Throws `UsageError`. @internal */
export function planMemory(memoryBytes: number): MemoryPlan {
  const mib = Math.min(MAX_MIB, Math.floor(memoryBytes / MIB))
  if (mib < MIN_MIB)
    throw new UsageError(`a hub with peers needs ${MIN_MIB} MiB of memory, and this one has ${mib}`)
  const share = (part: number): number => Math.floor(part * mib)
  return {
    heapMib: share(0.4),
    znodeBytes: share(1 / 8) * MIB,
    queueBytes: share(1 / 16) * MIB,
    valueBytes: share(1 / 64) * MIB,
  }
}

/** A hub stays below three quarters of its plan. So `--memory 2GB` suits a machine that shows 1,800 MiB. @internal */
export function memoryWarning(givenBytes: number, availableBytes: number): string | undefined {
  if (0.75 * Math.min(givenBytes, MAX_MIB * MIB) <= availableBytes) return undefined
  const mib = (bytes: number): number => Math.floor(bytes / MIB)
  return `--memory is ${mib(givenBytes)} MiB, but the machine or its cgroup allows only ${mib(availableBytes)} MiB, so the system may kill the hub`
}
