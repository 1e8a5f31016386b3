import type { WaitOptions } from '@conclave/recipes'
import type { ServiceInstance } from '../service-instance.ts'

/**
 * Called with the present description of an instance, or with `undefined` when it is gone. Duplicate calls are
 * possible.
 */
export type OnInstance = (id: string, instance: ServiceInstance | undefined) => void

/** Where a `ServiceCache` learns of the instances. */
export interface InstanceSource {
  /** Resolves when all present instances were reported. */
  start(onInstance: OnInstance, options: WaitOptions): Promise<void>
  close(): Promise<void>
}
