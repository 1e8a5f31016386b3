import type { ZooKeeper } from '@conclave/client'
import { findProblems, readReplicas } from '@conclave/cluster'
import { readServiceProblems } from '@conclave/discovery'
import type { Examination } from './examination.ts'
import { nameFinding } from './finding.ts'
import { shownProblems } from './problem-findings.ts'

/** Finds the outages that the replicas and callers of services report. */
export async function examineServices(
  zk: ZooKeeper,
  signal: AbortSignal,
  usesNames: boolean,
): Promise<Partial<Examination>> {
  const problems = findProblems({ serviceProblems: await readServiceProblems(zk, signal) })
  const directory = usesNames && problems.length > 0 ? await readReplicas(zk, signal) : undefined
  const { findings, warnings } = shownProblems(problems)
  return { findings: findings.map(finding => nameFinding(finding, directory)), warnings }
}
