import { describeServiceProblem, type ServiceProblem } from '@conclave/discovery'
import { applicationGroup } from './application-group.ts'
import type { ProblemFacts } from './facts.ts'
import type { Case, ProblemRule } from './problem.ts'

const LOOPBACK = /^(?:127\.|localhost:|\[::1\]:)/

export const serviceLeaderless: ProblemRule = facts => {
  const advice =
    "Read the error in that process's log, fix its cause, and restart the replicas. A program that catches this error must call lead() again, or exit."
  const problems = reportsOf(facts, 'noLeader').map(report => problemOf(report, 'critical', advice))
  return applicationGroup(
    'serviceLeaderless',
    problems,
    (who, are) => `${who} ${are ? 'have' : 'has'} no leader`,
  )
}

export const shardsOwnerless: ProblemRule = facts => {
  const reports = reportsOf(facts, 'noOwner')
  const problems = reports.map(report => {
    const advice =
      report.error === undefined
        ? "Start a replica that calls serve() on its shards. If the service is retired, run 'conclave zk deleteall /service-shards/NAME'."
        : "Read the error in that process's log, and repair the shard's data or the code. The replica retries by itself."
    return problemOf(report, 'critical', advice)
  })
  const count = reports.reduce((sum, { shards }) => sum + (shards?.count ?? 0), 0)
  return applicationGroup(
    'shardsOwnerless',
    problems,
    who =>
      `${count === 1 ? 'A shard' : `${count} shards`} of ${who} ${count === 1 ? 'has' : 'have'} no owner`,
    count,
  )
}

export const tokensFell: ProblemRule = facts => {
  const advice =
    "The servers have lost data, so your storage may reject fenced writes. Restore a backup, or run 'conclave zk raise-tokens'. Then restart the replicas, because leaders and shard owners keep their low tokens."
  const problems = reportsOf(facts, 'tokensFell').map(report => problemOf(report, 'critical', advice))
  return applicationGroup('tokensFell', problems, who => `The fencing tokens of ${who} have gone back`)
}

export const serviceUnreachable: ProblemRule = facts => {
  const reports = reportsOf(facts, 'unreachable')
  const problems = reports.map(report => {
    const advice = LOOPBACK.test(report.address!)
      ? 'Other hosts cannot call a loopback address. Let the replica listen on an address that they can reach, and register that address.'
      : "Open the replicas' own ports to their callers in the firewall, and check that the replica listens on this address."
    return problemOf(report, 'warning', advice)
  })
  const where = reports.length === 1 ? reports[0]!.address : `${reports.length} addresses`
  return applicationGroup('serviceUnreachable', problems, who => `Callers cannot reach ${who} at ${where}`)
}

function reportsOf({ serviceProblems = [] }: ProblemFacts, kind: ServiceProblem['kind']): ServiceProblem[] {
  return serviceProblems.filter(report => report.kind === kind)
}

function problemOf(report: ServiceProblem, severity: Case['severity'], advice: string): Case {
  return { scope: 'service', name: report.service, severity, message: describeServiceProblem(report), advice }
}
