import type { ServerFacts } from './facts.ts'
import { groupOf, type Case, type ProblemRule } from './problem.ts'
import { count, nameOrCount } from './words.ts'

const STATES: Readonly<Record<ServerFacts['state'], string>> = {
  serving: 'is up',
  readOnly: 'refuses writes',
  notServing: 'waits for a quorum',
  unreachable: 'cannot be reached',
}

const REACH_A_HUB =
  'Start the hub, and check its address and the firewall. One of three hubs refuses connections while it has no quorum, ' +
  'or another hub is better off. Its log and its dashboard then name the cause.'

/** No server accepts writes, or the view reaches none. */
export const outage: ProblemRule = ({ connection, servers = [] }) => {
  const down = servers.filter(({ state }) => state !== 'serving')
  const isAnyServing = down.length < servers.length
  if (connection === undefined ? isAnyServing || down.length === 0 : connection === 'connected')
    return undefined
  const isAnyWaiting = down.some(({ state }) => state !== 'unreachable')
  const states = servers.map(({ address, state }) => `${address} ${STATES[state]}. `).join('')
  const summary =
    connection === 'readOnly' || (isAnyWaiting && !isAnyServing)
      ? ({
          kind: 'quorumLost',
          title: 'The ensemble has lost its quorum',
          detail: `${states}No node can lead or record results until more than half of the servers work together.`,
        } as const)
      : ({
          kind: 'serversUnreachable',
          title: isAnyServing
            ? 'The dashboard has no session on the servers'
            : 'The servers cannot be reached',
          detail: `${states}If the nodes cannot connect either, no node can lead or record results.`,
        } as const)
  const noSession: Case = {
    scope: 'cluster',
    name: null,
    severity: 'critical',
    message: 'this process has no session that can write',
    advice: "Run 'conclave doctor' with the same servers.",
  }
  const cases = down.length === 0 ? [noSession] : down.map(server => caseOf(server, 'critical'))
  const problems = cases.map(each => ({ kind: summary.kind, ...each }))
  return { ...summary, count: Math.max(1, servers.length), problems }
}

/** The ensemble works without some of its servers. */
export const serverDown: ProblemRule = ({ servers = [] }) => {
  const down = servers.filter(({ state }) => state !== 'serving')
  // The view is connected, so an answer without any working server is out of date.
  if (down.length === servers.length) return undefined
  const names = down.map(({ address }) => address)
  return groupOf(
    'serverDown',
    down,
    // The hubs' own reports decide whether such a hub is a risk. Only this machine may fail to reach it.
    server => ({ ...caseOf(server, 'warning'), ...(server.isHub === true && { isAdvisory: true }) }),
    () => ({
      title: `${nameOrCount(names, 'server')} ${down.length === 1 ? 'is' : 'are'} down`,
      detail: `The ensemble works with ${servers.length - down.length} of ${count(servers.length, 'server')}. It needs more than half of its voters.`,
    }),
  )
}

function caseOf({ address, state, failure, isHub }: ServerFacts, severity: Case['severity']): Case {
  const common = { scope: 'server', name: address, severity, check: 'quorum' } as const
  if (state === 'readOnly')
    return { ...common, message: 'it refuses writes', advice: 'Start the other servers of its ensemble.' }
  if (state === 'notServing')
    return {
      ...common,
      message: 'it runs, but it serves no requests, because its ensemble has no quorum',
      advice:
        'Start the other servers, so that more than half of them run and reach each other. With db.autocreate=false, empty servers do not count: see their logs.',
    }
  return {
    ...common,
    check: 'reachability',
    message: `it cannot be reached${failure === undefined ? '' : `: ${failure}`}`,
    advice: isHub
      ? REACH_A_HUB
      : 'Start it, check its address and the firewall, or remove it from --connect.',
  }
}
