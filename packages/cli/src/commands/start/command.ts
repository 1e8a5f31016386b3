import type { Cluster, ClusterStatus } from '@conclave/cluster'
import { ConclaveError, nodeClock, sleep } from '@conclave/core'
import type { Command } from 'commander'
import { count, duration } from '@conclave/host/base/wording'
import { showFailure } from '../../agents/find-agents.ts'
import { toggleCommand, untilStatus, type Toggled } from '../../connecting/toggle-program.ts'
import { say, warn } from '../../terminal/output.ts'
import { judgeStart, type StartOutcome } from './judge-start.ts'

const READY_TIMEOUT_MS = 100_000
/** As in a restart, because many programs connect or listen first, and only then fail. */
const TRIAL_MS = 2_000

/** `conclave start`: undoes `conclave stop`. */
export function startCommand(): Command {
  return toggleCommand('start', start).description(
    'run a stopped program again, and wait until its replicas are ready',
  )
}

async function start({ cluster, name, before, signal }: Toggled): Promise<void> {
  const sinceMs = nodeClock.wallMs() - 1_000
  const late = AbortSignal.timeout(READY_TIMEOUT_MS)
  const waiting = untilProven(cluster, name, before, AbortSignal.any([signal, late]))
  const outcome = await waiting.catch((error: unknown) => {
    if (!late.aborted) throw error
    return { failure: `its replicas are not ready after ${duration(READY_TIMEOUT_MS)}` }
  })
  if ('failure' in outcome) {
    await showFailure({ name, cluster: before.cluster }, sinceMs, /^on (\S+), /.exec(outcome.failure)?.[1])
    throw new ConclaveError(`${name} has not started, and its agents keep trying: ${outcome.failure}`, {
      code: 'NODES_DO_NOT_START',
    })
  }
  if (outcome.agents === 0) return warn(`no agent runs ${name}; start one with 'conclave up'.`)
  say(`${name} has ${count(outcome.ready, 'ready replica')}.`)
  if (before.agents.some(({ program, rollsBack }) => program === name && rollsBack))
    say(
      `They run its last good release. 'conclave restart --name ${name}' applies a moved link or changed variables.`,
    )
}

/** Resolves when the start has failed, or the replicas have stayed ready for the trial period. */
async function untilProven(
  cluster: Cluster,
  name: string,
  before: ClusterStatus,
  signal: AbortSignal,
): Promise<StartOutcome> {
  const judge = (status: ClusterStatus): StartOutcome | undefined => judgeStart(status, before, name)
  for (;;) {
    const outcome = await untilStatus(cluster, judge, signal)
    if ('failure' in outcome || outcome.ready === 0) return outcome
    await sleep(nodeClock, TRIAL_MS, signal)
    const later = judge(await cluster.status())
    if (later !== undefined && ('failure' in later || later.failures === outcome.failures)) return later
  }
}
