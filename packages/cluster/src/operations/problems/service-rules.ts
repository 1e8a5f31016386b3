import { describeServiceProblem, type ServiceProblem } from '@conclave/discovery'
import { subjectOf, type Problem, type ProblemFacts, type ProblemRule } from './problem.ts'

const LOOPBACK = /^(?:127\.|localhost:|\[::1\]:)/

export const serviceLeaderless: ProblemRule = facts => {
  const advice =
    "Read the error in that process's log, fix its cause, and restart the replicas. A program that catches this error must call lead() again, or exit."
  const problems = reportsOf(facts, 'noLeader').map(report => problemOf(report, 'critical', advice))
  const title = `${subjectOf(problems)} ${problems.length === 1 ? 'has' : 'have'} no leader`
  return { kind: 'serviceLeaderless', title, count: problems.length, problems }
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
  const title = `${count === 1 ? 'A shard' : `${count} shards`} of ${subjectOf(problems)} ${count === 1 ? 'has' : 'have'} no owner`
  return { kind: 'shardsOwnerless', title, count, problems }
}

export const tokensFell: ProblemRule = facts => {
  const advice =
    "The servers have lost data, so your storage may reject fenced writes. Restore a backup, or run 'conclave zk raise-tokens'. Then restart the replicas, because leaders and shard owners keep their low tokens."
  const problems = reportsOf(facts, 'tokensFell').map(report => problemOf(report, 'critical', advice))
  const title = `The fencing tokens of ${subjectOf(problems)} have gone back`
  return { kind: 'tokensFell', title, count: problems.length, problems }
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
  const title = `Callers cannot reach ${subjectOf(problems)} at ${where}`
  return { kind: 'serviceUnreachable', title, count: reports.length, problems }
}

function reportsOf({ serviceProblems = [] }: ProblemFacts, kind: ServiceProblem['kind']): ServiceProblem[] {
  return serviceProblems.filter(report => report.kind === kind)
}

function problemOf(report: ServiceProblem, severity: Problem['severity'], advice: string): Problem {
  return { scope: 'service', name: report.service, severity, message: describeServiceProblem(report), advice }
}
