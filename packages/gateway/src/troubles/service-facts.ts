import type { ZooKeeper } from '@conclave/client'
import type { Clock } from '@conclave/core'
import { readServiceProblems, type ServiceProblem } from '@conclave/discovery'
import { Probe } from './probe.ts'

/** A scrape waits for this read. Prometheus gives up after 10 seconds. */
const READ_TIMEOUT_MS = 2_000
const REST_MS = 1_000

export function probeServices(zk: ZooKeeper, clock: Clock): Probe<readonly ServiceProblem[]> {
  return new Probe<readonly ServiceProblem[]>(
    clock,
    () => REST_MS,
    async () =>
      zk.state === 'connected' ? readServiceProblems(zk, AbortSignal.timeout(READ_TIMEOUT_MS)) : [],
  )
}
