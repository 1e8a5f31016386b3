import type { HubHealth } from '../../base/members/hub-health.ts'
import { ADVISORY, groupOf, ofCluster, type Case, type ProblemRule } from './problem.ts'
import { nameOrCount, sentence } from './words.ts'

/** The hubs diagnose themselves, so this rule passes on whatever they report. */
export const hubUnhealthy: ProblemRule = ({ hubs }) => {
  const { members = [] } = hubs ?? {}
  const explained = members.filter(({ problems }) => problems.length > 0)
  const unexplained = members.filter(
    ({ state, problems }) => problems.length === 0 && (state === 'silent' || state === 'away'),
  )
  const sick = [...explained, ...unexplained]
  const names = sick.map(({ name }) => name)
  return groupOf('hubUnhealthy', sick, casesOf, ({ problems: [first = UNEXPLAINED] }) => ({
    title: `${members.length === 1 ? 'The hub' : nameOrCount(names, 'hub')} ${sick.length === 1 ? 'has a problem' : 'have problems'}`,
    detail: `The cause: ${first.cause}. The remedy: ${first.remedy}.`,
  }))
}

const UNEXPLAINED = { cause: 'the hub does not serve', remedy: 'read its log' }

function casesOf({ name, problems }: HubHealth): Case[] {
  const caseOf = ({ cause, remedy }: typeof UNEXPLAINED): Case => ({
    scope: 'hub',
    name,
    severity: 'warning',
    message: cause,
    advice: sentence(remedy),
  })
  if (problems.length === 0) return [{ ...caseOf(UNEXPLAINED), ...ADVISORY }]
  return problems.map(problem => ({ ...caseOf(problem), check: problem.check }))
}

/** A single hub is a choice, and no problem. */
export const noSpareHub: ProblemRule = ({ hubs }) => {
  if (hubs?.survivesLoss !== false || hubs.members.length === 1) return undefined
  const unfit = hubs.members.flatMap(({ name, state }) =>
    ['serving', 'unknown'].includes(state) ? [] : name,
  )
  const risk = 'may not survive the loss of one more machine'
  const advice = 'Stop no other hub until all three serve without a problem.'
  const message = `the cluster ${risk}${unfit.length === 0 ? '' : `. Out of service: ${unfit.join(', ')}`}`
  return ofCluster(
    'noSpareHub',
    { severity: 'warning', check: 'quorum', message, advice },
    { title: `The cluster ${risk}`, detail: advice },
  )
}
