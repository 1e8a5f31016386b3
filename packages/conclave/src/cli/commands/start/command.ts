import { ConclaveError, nodeClock } from '@conclave/core'
import type { Command } from 'commander'
import { showFailure } from '../../agents/find-agents.ts'
import { toggleCommand, untilStatus, type Toggled } from '../../connecting/toggle-program.ts'
import { count, duration, say, warn } from '../../terminal/output.ts'
import { judgeStart } from './judge-start.ts'

const READY_TIMEOUT_MS = 100_000

/** `conclave start`: undoes `conclave stop`. */
export function startCommand(): Command {
  return toggleCommand('start', start).description(
    'run a stopped program again, and wait until its replicas are ready',
  )
}

async function start({ cluster, name, before, signal }: Toggled): Promise<void> {
  const sinceMs = nodeClock.wallMs() - 1_000
  const late = AbortSignal.timeout(READY_TIMEOUT_MS)
  const outcome = await untilStatus(
    cluster,
    status => judgeStart(status, before, name),
    AbortSignal.any([signal, late]),
  ).catch((error: unknown) => {
    if (!late.aborted) throw error
    return { failure: `its replicas are not ready after ${duration(READY_TIMEOUT_MS)}` }
  })
  if ('failure' in outcome) {
    await showFailure({ name, cluster: before.cluster }, sinceMs, /^on (\S+), /.exec(outcome.failure)?.[1])
    throw new ConclaveError(`${name} has not started, and its agents keep trying: ${outcome.failure}`, {
      code: 'NODES_DO_NOT_START',
    })
  }
  if (outcome.agents === 0) warn(`no agent runs ${name}; start one with 'conclave up'.`)
  else say(`${name} has ${count(outcome.ready, 'ready replica')}.`)
}
