import { parseHubUrl } from '@conclave/client'
import { formatEndpoint, type Endpoint } from '@conclave/core'

const PROBE_TIMEOUT_MS = 1_000

const STATES = {
  noQuorum: 'reaches no majority of the servers',
  silent: 'does not answer',
  running: 'runs',
}

/** Asks the probes of all hubs in a URL. Returns a sentence if some hubs answer, and none of them has a quorum. */
export async function describeMissingQuorum(url: string): Promise<string | undefined> {
  const { endpoints } = parseHubUrl(url)
  const states = await Promise.all(endpoints.map(probe))
  if (!states.includes('noQuorum') || states.includes('running')) return undefined
  const hubs = endpoints.map((endpoint, at) => `${formatEndpoint(endpoint)} ${STATES[states[at]!]}`)
  const advice = states.includes('silent')
    ? ''
    : "; their logs say whether they wait for an open port, --restore or 'conclave hub recover'"
  return `the hubs have no quorum, so nobody leads: ${hubs.join(', ')}${advice}`
}

async function probe({ host, port }: Endpoint): Promise<keyof typeof STATES> {
  const { get } = await import('node:http')
  const request = { host, port, path: '/readyz', agent: false, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }
  return new Promise(resolve => {
    get(request, response => {
      resolve(response.headers['conclave-quorum'] === 'missing' ? 'noQuorum' : 'running')
      response.destroy()
    }).on('error', () => resolve('silent'))
  })
}
