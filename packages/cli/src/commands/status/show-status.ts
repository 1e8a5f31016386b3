// This module loads the package `cluster`, so the command imports it on demand.

import { isHubUrl, type ConnectTarget } from '@conclave/client'
import { findProblems, type Problem, type ServerFacts } from '@conclave/cluster'
import { codeOf, ConclaveError, orAborted } from '@conclave/core'
import type { Command } from 'commander'
import { resolveTarget } from '@conclave/host/connect/connect'
import { Inquiry, isOutage } from '../../diagnosis/inquiry.ts'
import { withoutCounts } from '../../connecting/live-jobs.ts'
import { describeMissingQuorum } from '../../connecting/missing-quorum.ts'
import { serversOf } from '../../connecting/servers-of.ts'
import { openCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { interruptSignal } from '../../interrupt.ts'
import { print } from '../../terminal/line-writer.ts'
import { toJson } from '../../terminal/output.ts'
import { terminalWidth } from '../../terminal/table.ts'
import { observeServer, serverFactsOf } from '../../diagnosis/observe-server.ts'
import { hasOnlyServices } from '../../diagnosis/elections.ts'
import { factsOf } from '../../diagnosis/facts.ts'
import { describeForPipe } from './for-pipe.ts'
import { describeForTerminal } from './for-terminal.ts'
import type { ObservedStatus } from '../../diagnosis/live-status.ts'
import { observeStatus } from '../../diagnosis/observe-status.ts'

export interface StatusOptions extends ClusterValues {
  readonly json?: true
}

export async function showStatus(options: StatusOptions, command: Command): Promise<void> {
  const { connect, tls } = connectionOf(options)
  const target = resolveTarget(connect)
  using inquiry = new Inquiry(target, interruptSignal())
  const explain = async (error: unknown): Promise<never> => {
    throw await explained(error, inquiry, target)
  }
  const chosen = await inquiry.chooseTarget()
  const needsNoCluster = command.getOptionValueSource('cluster') === 'default' ? hasOnlyServices : undefined
  const values = { ...options, needsNoCluster, ...(isHubUrl(chosen) && { connect: chosen }) }
  const cluster = await orAborted(openCluster(values, command, inquiry.signal), inquiry.signal).catch(explain)
  await using _ = inquiry.closing(cluster)
  inquiry.watchSession(cluster.zk)
  const [status, servers] = await Promise.all([
    observeStatus(cluster, inquiry, { optional: (what, work) => inquiry.unlessStalled(what, work) }),
    // Hubs report on their servers, and the session shows that a single server works.
    typeof target === 'string' && !isHubUrl(target) ? askEnsemble(target, tls, inquiry.signal) : undefined,
  ]).catch(explain)
  const { notChecked } = inquiry
  await show({ ...status, servers, ...(notChecked.length > 0 && { notChecked }) }, options)
}

async function askEnsemble(...args: Parameters<typeof serversOf>): Promise<ServerFacts[] | undefined> {
  const asked = await serversOf(...args).catch(() => [])
  if (asked.length < 2) return undefined
  return Promise.all(asked.map(async each => serverFactsOf(await observeServer(each, ['srvr']))))
}

function show(status: ObservedStatus, { json }: StatusOptions): Promise<void> {
  if (!json && process.stdout.isTTY) return print(describeForTerminal(status, terminalWidth()))
  const problems = findProblems(factsOf(status, false))
  const { reports: _reports, silent, nowMs: _nowMs, servers: _servers, ...shown } = status
  if (!json) return print(describeForPipe(shown, problems, !silent.includes(status.leader?.nodeId ?? '')))
  return print(toJson({ ...shown, jobs: status.jobs.map(withoutCounts), problems: problems.map(jsonOf) }))
}

function jsonOf({ kind, severity, isAdvisory, scope, name, message, advice }: Problem): object {
  return { kind, severity, isAdvisory, scope, name, cause: message, remedy: advice }
}

/** Adds what the hubs say about themselves to the failure to read the status. */
async function explained(error: unknown, inquiry: Inquiry, target: ConnectTarget): Promise<unknown> {
  const { reason, hubs } = inquiry
  if (!isHubUrl(target) || (reason === undefined && !isOutage(error))) return error
  const causes = findProblems({ hubs }).flatMap(({ scope, name, message, advice }) =>
    scope === 'hub' ? `. Hub ${name}: ${message}. ${advice.slice(0, -1)}` : [],
  )
  // The client's advice to check the address is wrong for a hub that has answered.
  if (reason === undefined && hubs === undefined) return error
  const why = (await describeMissingQuorum(target)) ?? inquiry.suspicion ?? reason ?? 'no hub opens a session'
  return new ConclaveError(`cannot read the status of the cluster: ${why}${causes.join('')}`, {
    code: reason === undefined ? codeOf(error)! : 'HUB_UNREACHABLE',
    retryable: true,
  })
}
