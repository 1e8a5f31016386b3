import type { ZooKeeper } from '@conclave/client'
import type { Problem } from '@conclave/cluster'
import type { ServiceProblem } from '@conclave/discovery'
import { paint, shown, type Shown } from '../terminal/shown.ts'

export interface DescribedProblem extends ServiceProblem {
  readonly message: string
}

export async function listServiceProblems(zk: ZooKeeper, signal?: AbortSignal): Promise<DescribedProblem[]> {
  const { describeServiceProblem, readServiceProblems } = await import('@conclave/discovery')
  const problems = await readServiceProblems(zk, signal)
  return problems.map(problem => ({ ...problem, message: describeServiceProblem(problem) }))
}

export function describeServiceProblems(problems: readonly Problem[]): readonly Shown[] {
  return problems
    .filter(({ scope }) => scope === 'service')
    .map(({ name, message }) => shown`service  ${name!}  ${paint(message, 'bad')}`)
}
