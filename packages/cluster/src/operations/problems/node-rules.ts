import { formatEndpoint, forShell } from '@conclave/core'
import { isHubNode } from '../../base/znodes/layout.ts'
import type { WorkerInfo } from '../observe/status.ts'
import type { NodeFacts, ProblemFacts } from './facts.ts'
import { isStandingIn } from './leader-rules.ts'
import {
  ADVISORY,
  groupOf,
  type Case,
  type ProblemGroup,
  type ProblemKind,
  type ProblemRule,
} from './problem.ts'
import { describeAbsence, describeMove, nameOrCount, sentence, timeOf } from './words.ts'

const OPEN_THE_PORT =
  'Start the node with another --host or --advertised-host, or open the port in the firewall.'

/** A node's problem. `detail` describes it under a title that names the node. */
interface NodeCase extends Omit<Case, 'scope' | 'name'> {
  readonly name: string
  readonly detail: string
}

/** What one node does, and what several nodes do. */
type Verbs = readonly [one: string, several: string]

function sumUp(
  kind: ProblemKind,
  [one, several]: Verbs,
  cases: readonly NodeCase[],
): ProblemGroup | undefined {
  const ids = cases.map(({ name }) => name)
  return groupOf(
    kind,
    cases,
    ({ detail: _detail, ...each }) => ({ scope: 'node', ...each }),
    ({ name, detail }) => ({
      title: `${nameOrCount(ids, 'node')} ${ids.length === 1 ? one : several}`,
      detail,
      subject: name,
    }),
  )
}

function advisory({ id }: NodeFacts, message: string, advice: string, detail: string): NodeCase {
  return { name: id, ...ADVISORY, message: `${id} ${message}`, advice, detail }
}

/** `caseOf` returns `false` for a node without this problem. */
function ofNodes(
  kind: ProblemKind,
  verbs: Verbs,
  caseOf: (node: NodeFacts, facts: ProblemFacts) => NodeCase | false,
): ProblemRule {
  return facts =>
    sumUp(
      kind,
      verbs,
      (facts.nodes ?? []).flatMap(node => caseOf(node, facts) || []),
    )
}

/** A worker without a port reports through its link to the leader. So its silence does not show whether it is dead or frozen. */
function absentIds({ workers = [] }: ProblemFacts): ReadonlySet<string> {
  return new Set(
    workers.flatMap(({ nodeId, port, unreachable }) =>
      port === 0 && unreachable !== undefined ? nodeId : [],
    ),
  )
}

function unlessAbsent(rule: ProblemRule): ProblemRule {
  return facts => {
    const absent = absentIds(facts)
    return rule({ ...facts, nodes: facts.nodes?.filter(({ id }) => !absent.has(id)) })
  }
}

/** Each candidate may lead next, and producers must then reach it. */
function silenceOf(node: NodeFacts, { leader, candidates = [], workers = [] }: ProblemFacts): NodeCase {
  const { id } = node
  const detail = 'The process is connected, but sends no reports.'
  const worker = workers.find(({ nodeId, unreachable }) => nodeId === id && unreachable === undefined)
  const isLeader = id === leader?.nodeId
  const endpoint = isLeader ? leader.endpoint : worker && { host: worker.address, port: worker.port }
  if (endpoint === undefined || !candidates.includes(id))
    return advisory(
      node,
      'does not answer this machine',
      'Check that its process runs, and read its log.',
      detail,
    )
  const address = formatEndpoint(endpoint)
  return {
    name: id,
    address,
    severity: 'warning',
    message: `this machine cannot reach ${isLeader ? 'the leader' : 'node'} ${id} at ${address}. Results of queues, calls and large values need that link`,
    advice: isHubNode(id)
      ? 'Check that this hub runs and is not frozen, and open that port between the hubs.'
      : `Check that its process is not frozen. ${OPEN_THE_PORT}`,
    detail,
  }
}

function unreachableCase(worker: WorkerInfo, cluster: string): NodeCase {
  const { nodeId, address: ip, port, host, pid, unreachable, absence } = worker
  const since = absence === undefined ? '' : `. Node ${describeAbsence(absence)}`
  const unheard =
    absence &&
    `The leader has not heard from ${absence.workerId} since ${timeOf(absence.sinceMs)}. ${sentence(describeMove(absence))}`
  const refused = `The leader cannot connect: ${unreachable}`
  if (port === 0) {
    const option = cluster === 'default' ? '' : ` --cluster ${forShell(cluster)}`
    return {
      name: nodeId,
      severity: 'warning',
      message: `the leader of cluster ${cluster} does not hear from this worker: ${unreachable}${since}`,
      // The command lacks `--force`, so that its warning comes first.
      advice:
        `Check that process ${pid} on ${host} runs, and that it can reach the hub or the leader. ` +
        `If the process has ended, 'conclave declare-dead ${forShell(nodeId)}${option}' moves its work at once.`,
      detail: unheard ?? refused,
    }
  }
  const address = formatEndpoint({ host: ip, port })
  return {
    name: nodeId,
    address,
    severity: 'warning',
    message: `the leader of cluster ${cluster} cannot reach node ${nodeId} at ${address}: ${unreachable}${since}`,
    advice: OPEN_THE_PORT,
    detail: unheard === undefined ? refused : `${refused}. ${unheard}`,
  }
}

const nodeUnreachable: ProblemRule = facts => {
  const { workers = [], cluster = 'default' } = facts
  const absent = absentIds(facts)
  const nodes = (facts.nodes ?? []).filter(({ id }) => !absent.has(id))
  const isolated = nodes
    .filter(({ state }) => state === 'isolated')
    .map(node => advisory(node, 'is cut off from the network', 'Restore its network.', 'The network is cut.'))
  const known = new Set(
    nodes.filter(({ state }) => state === 'isolated' || state === 'dead').map(({ id }) => id),
  )
  const others = workers
    .filter(({ nodeId, unreachable }) => unreachable !== undefined && !known.has(nodeId))
    .map(worker => unreachableCase(worker, cluster))
  const cases = [...isolated, ...others]
  const verbs: Verbs = cases.every(({ name }) => absent.has(name))
    ? ['is absent', 'are absent']
    : ['cannot be reached', 'cannot be reached']
  return sumUp('nodeUnreachable', verbs, cases)
}

/** The most urgent first. */
export const NODE_RULES: readonly ProblemRule[] = [
  ofNodes(
    'standIn',
    ['stands in for the leader', 'stand in for the leader'],
    (node, { leader }) =>
      isStandingIn(node) &&
      advisory(
        node,
        `stands in for ${leader?.nodeId ?? 'the leader'}, which does not answer`,
        "Check the leader's process and its machine.",
        'The leader does not answer. Tasks go on, and an election follows when its session ends.',
      ),
  ),
  unlessAbsent(
    ofNodes(
      'nodeDead',
      ['has died', 'have died'],
      node =>
        node.state === 'dead' &&
        advisory(
          node,
          'has died',
          'Read its log. Start it again, unless an agent replaces it.',
          'Other nodes take over the tasks.',
        ),
    ),
  ),
  unlessAbsent(
    ofNodes(
      'nodeFrozen',
      ['is frozen', 'are frozen'],
      (node, facts) => node.state === 'frozen' && silenceOf(node, facts),
    ),
  ),
  nodeUnreachable,
  ofNodes(
    'nodeSick',
    ['is sick', 'are sick'],
    node =>
      node.state === 'up' &&
      node.isSick === true &&
      advisory(
        node,
        'fails tasks that succeed elsewhere',
        'Read the errors of its tasks, and repair or restart that node.',
        'Tasks fail there that succeed elsewhere.',
      ),
  ),
  ofNodes(
    'nodeUnhealthy',
    ['fails a health check, and gets no tasks', 'fail a health check, and get no tasks'],
    node =>
      node.state === 'up' &&
      node.healthProblem !== undefined &&
      advisory(
        node,
        `gets no tasks, because a health check fails: ${node.healthProblem}`,
        'Fix that cause. The node gets tasks again when its check passes.',
        node.healthProblem,
      ),
  ),
  ofNodes(
    'loadError',
    ['has threads that cannot load the tasks', 'have threads that cannot load the tasks'],
    node =>
      node.state !== 'dead' &&
      node.loadError !== undefined &&
      advisory(
        node,
        `has threads that cannot load the tasks: ${node.loadError}`,
        'Repair the task modules on its machine, and restart that node.',
        node.loadError,
      ),
  ),
]
