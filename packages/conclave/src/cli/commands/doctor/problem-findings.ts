import type { ZooKeeper } from '@conclave/client'
import { findProblems, readReplicas, type Problem } from '@conclave/cluster'
import { messageOf } from '@conclave/core'
import { readServiceProblems } from '@conclave/discovery'
import { nameOfProgram } from '../../terminal/describe-programs.ts'
import type { Examination } from './examination.ts'
import { nameFinding, type Finding } from './finding.ts'

/** Finds the outages that the replicas and callers of services report. */
export async function examineServices(
  zk: ZooKeeper,
  signal: AbortSignal,
  usesNames: boolean,
): Promise<Partial<Examination>> {
  try {
    const found = problemFindings(findProblems({ serviceProblems: await readServiceProblems(zk, signal) }))
    const directory = usesNames && found.length > 0 ? await readReplicas(zk, signal) : undefined
    return { findings: found.map(finding => nameFinding(finding, directory)) }
  } catch (error) {
    signal.throwIfAborted()
    return { notChecked: [`services: ${messageOf(error)}`] }
  }
}

/** Programs belong to a `cluster`, but services do not. */
export function problemFindings(problems: readonly Problem[], cluster?: string): Finding[] {
  return problems.map(({ scope, name, state, message, advice }) => {
    const subject = cluster === undefined ? scope : `${scope} of cluster ${cluster}`
    const problem =
      state === undefined ? `In this ${subject}, ${message}.` : `This ${subject} ${state}: ${message}.`
    return { check: scope, where: nameOfProgram({ name }), problem, advice }
  })
}
