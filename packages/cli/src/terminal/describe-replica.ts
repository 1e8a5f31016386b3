import { logsJson } from '@conclave/host/base/json-log'

/** The duty of the cluster's own leader, as opposed to the leader of one of the user's elections. */
export const QUEUES = 'queues'

/** Returns the name that a program passes to `cluster.service` or `cluster.election`. */
export function electionName(path: string): string {
  return path.replace(/^\/elections\//, '')
}

/** Says what a process leads: `leads shop, queues`. Returns `undefined` if it leads nothing. */
export function describeLeads(elections: readonly string[], leadsQueues: boolean): string | undefined {
  const led = [...elections.map(electionName), ...(leadsQueues ? [QUEUES] : [])]
  return led.length === 0 ? undefined : `leads ${led.join(', ')}`
}

/** Whether messages on standard error call replicas by their names. Pipes and JSON logs keep the IDs, because scripts read them. */
export function messagesUseNames(): boolean {
  return process.stderr.isTTY && !logsJson()
}
