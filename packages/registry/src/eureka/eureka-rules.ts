// How Eureka's server decides the status of an instance. Some rules surprise, but deployment tools count on them.
// `npm run test:foreign` compares them with that server.

export const STATUSES = ['UP', 'DOWN', 'STARTING', 'OUT_OF_SERVICE', 'UNKNOWN'] as const
export type EurekaStatus = (typeof STATUSES)[number]

export interface StatusState {
  /** What consumers see. Only `UP` gets traffic. */
  readonly status: EurekaStatus
  readonly override: EurekaStatus | undefined
}

/** An instance can always report a failure. Only an operator moves it between `UP` and `OUT_OF_SERVICE`. */
export function afterRegistration(before: StatusState | undefined, reported: StatusState): StatusState {
  const override = before?.override ?? reported.override
  if (!isRunning(reported.status)) return { status: reported.status, override }
  const kept = before !== undefined && isRunning(before.status) ? before.status : undefined
  return { status: override ?? kept ?? reported.status, override }
}

/** Returns `before` if the instance has this status already. Eureka then stores no override. */
export function afterOverride(before: StatusState, status: EurekaStatus): StatusState {
  return before.status === status ? before : { status, override: status }
}

/** Returns `before` if there is no override. `UNKNOWN` makes the instance register again at its next heartbeat. */
export function afterEndOfOverride(before: StatusState, status: EurekaStatus = 'UNKNOWN'): StatusState {
  return before.override === undefined ? before : { status, override: undefined }
}

function isRunning(status: EurekaStatus): boolean {
  return status === 'UP' || status === 'OUT_OF_SERVICE'
}
