import { isRecord } from '@conclave/core'
import type { DurableDescription } from '@conclave/discovery'
import type { StatusState } from './eureka-rules.ts'

/** The fields of an instance that only Eureka's clients read. */
export const TEXTS = [
  'hostName',
  'vipAddress',
  'secureVipAddress',
  'appGroupName',
  'asgName',
  'homePageUrl',
  'statusPageUrl',
  'healthCheckUrl',
  'secureHealthCheckUrl',
] as const

/** The field `extras.eureka` of an instance. */
export interface EurekaExtras {
  readonly texts: Partial<Record<(typeof TEXTS)[number], string>>
  /** Clients name both ports, even one that is not enabled. */
  readonly port: number
  readonly securePort: number
  readonly dataCenter: string
  readonly dataCenterMeta: Readonly<Record<string, string>>
  readonly renewalIntervalInSecs: number
  readonly lastDirtyTimestamp: number | undefined
  /** The state during an override. It is void once another interface has changed the maintenance. */
  readonly overridden?: StatusState | undefined
}

/** `undefined` if the instance has registered through another interface. */
export function extrasOf({ extras }: Pick<DurableDescription, 'extras'>): EurekaExtras | undefined {
  const eureka = extras?.['eureka']
  return isRecord(eureka) && isRecord(eureka['texts']) ? (eureka as unknown as EurekaExtras) : undefined
}
