import type { Clock, Network } from '@conclave/core'
import { askWitness } from '../link/probe.ts'
import type { Candidates } from '../members/candidates.ts'
import type { HostProcess, MemberProcess, Testimony } from '../members/member-process.ts'

/** Several processes of a host can die together. The newest ones are most likely to live. */
const MAX_WITNESSES = 4

export interface WitnessesOptions {
  readonly clock: Clock
  /** Connects only to nodes of the same cluster. */
  readonly network: Network
  /** Every node is a candidate. */
  readonly candidates: Candidates
  /** What this process knows itself. */
  readonly testify: (process: HostProcess) => Testimony
}

/** Asks whether a process still runs: this process if it shares the host, and otherwise the nodes that do. Never rejects. */
export async function askWitnesses(options: WitnessesOptions, process: MemberProcess): Promise<Testimony> {
  const { hostProcess, incarnation } = process
  if (hostProcess === undefined) return 'none'
  const own = options.testify(hostProcess)
  if (own !== 'none') return own
  // Without the servers, nobody could act on a proof.
  const candidates = await options.candidates.read().catch(() => [])
  const witnesses = candidates
    .flatMap(({ node }) => node ?? [])
    .filter(node => node.hostProcess?.pidScope === hostProcess.pidScope && node.incarnation !== incarnation)
    .slice(-MAX_WITNESSES)
  return firstTestimony(witnesses.map(({ endpoint }) => askWitness(options, endpoint, hostProcess)))
}

function firstTestimony(answers: readonly Promise<Testimony>[]): Promise<Testimony> {
  return new Promise(resolve => {
    const told = answers.map(answer => answer.then(testimony => testimony !== 'none' && resolve(testimony)))
    void Promise.all(told).then(() => resolve('none'))
  })
}
