import type { Absence } from '../contract/absence.ts'
import type { Trouble, TroubleKind } from '../contract/troubles.ts'
import type { Node } from '../contract/view.ts'
import type { Facts, Finder } from './facts.ts'
import { nameOrCount } from './words.ts'

export const isLeading = ({ role, state }: Node): boolean => role === 'leader' && state !== 'dead'
const isStandingIn = ({ isStandIn, state }: Node): boolean => isStandIn === true && state !== 'dead'

export const noLeader: Finder = ({ nodes }) => {
  if (nodes.length === 0 || nodes.some(node => isLeading(node) || isStandingIn(node))) return undefined
  return {
    kind: 'noLeader',
    severity: 'critical',
    title: 'No node leads',
    detail: 'Running tasks continue, and the others wait for a leader.',
    count: 1,
    view: 'servers',
  }
}

/** A node, and why it is in trouble. */
interface Case {
  readonly nodeId: string
  readonly reason: string
}

/** What one node does, and what several nodes do. */
type Verbs = readonly [one: string, several: string]

function sumUp(kind: TroubleKind, [one, several]: Verbs, cases: readonly Case[]): Trouble | undefined {
  const [first] = cases
  if (first === undefined) return undefined
  const ids = cases.map(({ nodeId }) => nodeId)
  return {
    kind,
    severity: 'warning',
    title: `${nameOrCount(ids, 'node')} ${ids.length === 1 ? one : several}`,
    detail: first.reason,
    count: ids.length,
    view: 'overview',
    subject: first.nodeId,
  }
}

/** `reasonOf` returns `false` or `undefined` for a node without this trouble. */
function casesOf(nodes: readonly Node[], reasonOf: (node: Node) => string | false | undefined): Case[] {
  return nodes.flatMap(node => {
    const reason = reasonOf(node)
    return typeof reason === 'string' ? [{ nodeId: node.id, reason }] : []
  })
}

function ofNodes(kind: TroubleKind, verbs: Verbs, reasonOf: Parameters<typeof casesOf>[1]): Finder {
  return ({ nodes }) => sumUp(kind, verbs, casesOf(nodes, reasonOf))
}

/** A worker without a port reports through its link to the leader. So its silence does not show whether it is dead or frozen. */
function absentIds({ unreachable }: Facts): ReadonlySet<string> {
  return new Set(unreachable.flatMap(({ nodeId, hasPort }) => (hasPort === false ? nodeId : [])))
}

function unlessAbsent(find: Finder): Finder {
  return facts => {
    const absent = absentIds(facts)
    return find({ ...facts, nodes: facts.nodes.filter(({ id }) => !absent.has(id)) })
  }
}

function describeAbsence({ workerId, sinceMs, movesAtMs }: Absence): string {
  const timeOf = (atMs: number): string => new Date(atMs).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'never'
  const work =
    movesAtMs === undefined
      ? 'Its work, if any, moves as soon as another worker can run it.'
      : `Its work moves by ${timeOf(movesAtMs)}.`
  return `The leader has not heard from ${workerId} since ${timeOf(sinceMs)}. ${work}`
}

function whyUnreachable({ reason, absence, hasPort }: Facts['unreachable'][number]): string {
  if (absence === undefined) return `The leader cannot connect: ${reason}`
  return `${hasPort === false ? '' : `The leader cannot connect: ${reason}. `}${describeAbsence(absence)}`
}

const nodeUnreachable: Finder = facts => {
  const { unreachable } = facts
  const absent = absentIds(facts)
  const nodes = facts.nodes.filter(({ id }) => !absent.has(id))
  const isolated = casesOf(nodes, ({ state }) => state === 'isolated' && 'The network is cut.')
  const known = new Set(
    nodes.filter(({ state }) => state === 'isolated' || state === 'dead').map(({ id }) => id),
  )
  const others = unreachable
    .filter(({ nodeId }) => !known.has(nodeId))
    .map(each => ({ nodeId: each.nodeId, reason: whyUnreachable(each) }))
  const cases = [...isolated, ...others]
  const verbs: Verbs = cases.every(({ nodeId }) => absent.has(nodeId))
    ? ['is absent', 'are absent']
    : ['cannot be reached', 'cannot be reached']
  return sumUp('nodeUnreachable', verbs, cases)
}

const mixedCode: Finder = ({ mixedCode: all = [] }) => {
  const [first] = all
  if (first === undefined) return undefined
  const each = first.versions.map(
    ({ codeVersion, nodeIds }) => `${codeVersion} on ${nameOrCount(nodeIds, 'node')}`,
  )
  return {
    kind: 'mixedCode',
    severity: 'warning',
    title: `Nodes run different versions of ${first.modules.join(', ')}`,
    detail: `${each.join(', ')}.`,
    count: all.length,
    view: 'overview',
  }
}

const version: Finder = ({ versionProblems }) => {
  const [detail] = versionProblems
  if (detail === undefined) return undefined
  const title = 'The cluster contains another version of Conclave'
  return {
    kind: 'version',
    severity: 'warning',
    title,
    detail,
    count: versionProblems.length,
    view: 'overview',
  }
}

const damaged: Finder = ({ damage = [] }) => {
  const [first] = damage
  if (first === undefined) return undefined
  return {
    kind: 'damage',
    severity: 'warning',
    title: 'Stored records are damaged',
    detail: `${first.path} ${first.problem}. At risk: ${first.lost}. 'conclave repair' sets it aside.`,
    count: damage.length,
    view: 'overview',
  }
}

/** The most urgent first. */
export const NODE_FINDERS: readonly Finder[] = [
  ofNodes(
    'standIn',
    ['stands in for the leader', 'stand in for the leader'],
    node =>
      isStandingIn(node) &&
      'The leader does not answer. Tasks go on, and an election follows when its session ends.',
  ),
  unlessAbsent(
    ofNodes(
      'nodeDead',
      ['has died', 'have died'],
      ({ state }) => state === 'dead' && 'Other nodes take over the tasks.',
    ),
  ),
  unlessAbsent(
    ofNodes(
      'nodeFrozen',
      ['is frozen', 'are frozen'],
      ({ state }) => state === 'frozen' && 'The process is connected, but sends no reports.',
    ),
  ),
  nodeUnreachable,
  ofNodes(
    'nodeSick',
    ['is sick', 'are sick'],
    ({ state, isSick }) => state === 'up' && isSick && 'Tasks fail there that succeed elsewhere.',
  ),
  ofNodes(
    'nodeUnhealthy',
    ['fails a health check, and gets no tasks', 'fail a health check, and get no tasks'],
    ({ state, healthProblem }) => state === 'up' && healthProblem,
  ),
  ofNodes(
    'loadError',
    ['has threads that cannot load the tasks', 'have threads that cannot load the tasks'],
    ({ state, loadError }) => state !== 'dead' && loadError,
  ),
  damaged,
  mixedCode,
  version,
]
