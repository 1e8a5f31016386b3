import { describeServiceProblem, type ServiceProblem } from '@conclave/discovery'
import type { Facts, Finder } from './facts.ts'
import { nameOrCount } from './words.ts'

const MAX_DESCRIBED = 3

export const serviceLeaderless: Finder = facts => {
  const cases = casesOf(facts, 'noLeader')
  if (cases.length === 0) return undefined
  return {
    kind: 'serviceLeaderless',
    severity: 'critical',
    title: `${servicesOf(cases)} ${cases.length === 1 ? 'has' : 'have'} no leader`,
    detail: detailOf(cases),
    count: cases.length,
    view: 'services',
  }
}

export const shardsOwnerless: Finder = facts => {
  const cases = casesOf(facts, 'noOwner')
  if (cases.length === 0) return undefined
  const count = cases.reduce((sum, { shards }) => sum + (shards?.count ?? 0), 0)
  return {
    kind: 'shardsOwnerless',
    severity: 'critical',
    title: `${count === 1 ? 'A shard' : `${count} shards`} of ${servicesOf(cases)} ${count === 1 ? 'has' : 'have'} no owner`,
    detail: detailOf(cases),
    count,
    view: 'services',
  }
}

export const serviceUnreachable: Finder = facts => {
  const cases = casesOf(facts, 'unreachable')
  if (cases.length === 0) return undefined
  const where = cases.length === 1 ? cases[0]!.address : `${cases.length} addresses`
  return {
    kind: 'serviceUnreachable',
    severity: 'warning',
    title: `Callers cannot reach ${servicesOf(cases)} at ${where}`,
    detail: detailOf(cases),
    count: cases.length,
    view: 'services',
  }
}

function casesOf({ serviceProblems = [] }: Facts, kind: ServiceProblem['kind']): readonly ServiceProblem[] {
  return serviceProblems.filter(problem => problem.kind === kind)
}

function servicesOf(cases: readonly ServiceProblem[]): string {
  return nameOrCount([...new Set(cases.map(({ service }) => service))], 'service')
}

function detailOf(cases: readonly ServiceProblem[]): string {
  const sentences = cases
    .slice(0, MAX_DESCRIBED)
    .map(each => `${each.service}: ${describeServiceProblem(each)}.`)
  if (cases.length > MAX_DESCRIBED) sentences.push("'conclave status' lists the others.")
  return sentences.join(' ')
}
