// The one state of a hub's health. `HealthMonitor` gathers the `Facts`, `problems.ts` names what is wrong, and this machine decides
// what follows. A hub with a quorum sends its applications away only for a hub that is better off. So a single hub stays ready, and a
// fault that all hubs share locks nobody out.

import { HUB_NODE_ID, type HubsHealth } from '@conclave/cluster'
import type { Facts, HealthReport } from './facts.ts'
import { viewOf } from './hubs-view.ts'
import { Harm, isDiskSlow, problemsOf, type Problem } from './problems.ts'
import { Resignation, type ResignationReason } from './resignation.ts'
import { StartGate } from './start-gate.ts'

/** How long another hub must stay better off. In that time, it notices and reports a fault that it shares. */
export const HOLD_MS = {
  link: 4_000,
  other: 12_000,
  /** Longer than the session of a dead leader. */
  unheardLeader: 15_000,
}

const TAKES_NO_WRITES: ReadonlySet<Facts['disk']> = new Set(['full', 'broken', 'stuck'])

type OwnState = 'starting' | 'serving' | 'away'

export interface Health extends HealthReport {
  /** Why the hub takes no new work. Applications name it in their errors. */
  readonly whyFull: string | undefined
  readonly view: HubsHealth
}

export interface LogLine {
  readonly level: 'info' | 'warn'
  readonly message: string
  readonly fields?: { readonly remedy: string } | { readonly was: string }
}

export interface HealthStep {
  readonly health: Health
  readonly lines: readonly LogLine[]
  /** Whether the hub must give up the lead at this step. */
  readonly resigns: boolean
}

export class HealthMachine {
  readonly #resignation = new Resignation()
  readonly #gate = new StartGate()
  /** Since when each problem, and each reason to send applications away, has lasted. */
  #sinceMs = new Map<string, number>()
  #problems: readonly Problem[] = []
  #state: OwnState = 'starting'
  /** Absent until the cluster has been safe once. */
  #survivesLoss: boolean | undefined

  step(facts: Facts, nowMs: number): HealthStep {
    const earlier = this.#sinceMs
    this.#sinceMs = new Map()
    const hasLasted = (key: string, forMs: number): boolean => {
      const sinceMs = earlier.get(key) ?? nowMs
      this.#sinceMs.set(key, sinceMs)
      return nowMs - sinceMs >= forMs
    }
    const found = problemsOf(facts)
    const problems = found.filter(({ key, graceMs }) => hasLasted(key, graceMs))
    const harm = problems.reduce((sum, each) => sum | each.harm, 0)
    const isSettled =
      facts.node?.isChecked === true &&
      found.every(each => each.harm === Harm.none || problems.includes(each))
    const refuge = refugeOf(facts, harm)
    const isHeld =
      refuge !== undefined && this.#state === 'serving' && !hasLasted(`to ${refuge.key}`, refuge.holdMs)
    const { isClosed, warning } = this.#gate.step(facts, nowMs)
    const next = this.#nextState(facts, refuge !== undefined && !isHeld, isSettled)
    const isGated = isClosed && next === 'serving'
    const state = isGated ? 'starting' : next
    if (state === 'serving') this.#gate.pass()
    const report: HealthReport = {
      state,
      harm: state === 'starting' || facts.phase !== 'open' ? harm | Harm.out : harm,
      problems: problems.map(({ check, cause, remedy, isRisk, about }) => ({
        check,
        cause,
        remedy,
        isRisk,
        about,
      })),
      lostLeader: problems.find(each => each.lostLeader !== undefined)?.lostLeader,
      doubtsCopies: facts.node?.copies && facts.node.copies.singles !== 0,
      doubtsServer: facts.server?.isTested === false || problems.some(({ key }) => key === 'server'),
      hasSlowDisk: isDiskSlow(facts),
      isGated,
    }
    const view = viewOf(facts, report)
    const lines = facts.phase === 'stopping' ? [] : this.#linesOf(problems, state, view)
    if (warning !== undefined)
      lines.push({ level: 'warn', message: warning.message, fields: { remedy: warning.remedy } })
    const reason = this.#resignation.step(facts, harm, nowMs)
    if (reason !== undefined) lines.push(resignationLine(reason, facts))
    this.#problems = problems
    this.#state = state
    const causeOf = (key: string): string | undefined => problems.find(each => each.key === key)?.cause
    const whyFull = causeOf(TAKES_NO_WRITES.has(facts.disk) ? 'disk' : 'memory')
    return { health: { ...report, whyFull, view }, lines, resigns: reason !== undefined }
  }

  #nextState({ phase, hasQuorum }: Facts, hasRefuge: boolean, isSettled: boolean): OwnState {
    if (phase === 'starting') return 'starting'
    if (!hasQuorum || hasRefuge) return 'away'
    // A rolling restart goes on at the first sign of readiness.
    return this.#state === 'starting' && !isSettled ? 'starting' : 'serving'
  }

  #linesOf(problems: readonly Problem[], state: OwnState, { survivesLoss }: HubsHealth): LogLine[] {
    const lines: LogLine[] = []
    for (const { cause, remedy } of problems)
      if (!this.#problems.some(each => withoutIds(each.cause) === withoutIds(cause)))
        lines.push({ level: 'warn', message: cause, fields: { remedy } })
    for (const { key, cause } of this.#problems)
      if (!problems.some(each => each.key === key))
        lines.push({ level: 'info', message: 'a problem of the hub has ended', fields: { was: cause } })
    if (state === 'away' && this.#state !== 'away')
      lines.push({ level: 'warn', message: 'this hub is not ready, and sends its applications away' })
    if (state === 'serving' && this.#state === 'away')
      lines.push({ level: 'info', message: 'this hub serves applications again' })
    if (survivesLoss === true && this.#survivesLoss !== true)
      lines.push({ level: 'info', message: 'the cluster would survive the loss of one more machine' })
    if (survivesLoss === false && this.#survivesLoss === true)
      lines.push({
        level: 'warn',
        message: 'the cluster may not survive the loss of one more machine',
        fields: { remedy: "stop no other hub, and run 'conclave doctor'" },
      })
    if (survivesLoss === true || this.#survivesLoss !== undefined) this.#survivesLoss = survivesLoss
    return lines
  }
}

function resignationLine(reason: ResignationReason, { node }: Facts): LogLine {
  if (reason === 'disk') return { level: 'warn', message: "this leader's disk is slow, so it resigns" }
  return {
    level: 'warn',
    message: `no other hub reaches this leader at ${node!.leader!.address}, so it resigns`,
    fields: { remedy: 'open that port between all hubs' },
  }
}

/**
 * Removes what changes in a cause while its problem lasts: a leading count, and the random name of a store's probe.
 */
function withoutIds(cause: string): string {
  return cause.replace(/^\d+|[\da-f-]{32,}/g, '')
}

/** Finds a hub on which applications are better off. */
function refugeOf(
  { peers, node }: Facts,
  harm: number,
): { readonly key: string; readonly holdMs: number } | undefined {
  const leader = node?.leader
  const lacksLink = (harm & Harm.leader) !== 0 && leader !== undefined
  const holdMs = lacksLink ? HOLD_MS.link : HOLD_MS.other
  if (peers.some(({ report }) => report !== undefined && report.harm < harm)) return { key: 'a peer', holdMs }
  if (leader === undefined || leader.isOwn || !leader.nodeId.startsWith(`${HUB_NODE_ID}@`)) return undefined
  // A leading hub that tells nothing still reaches the leader, and has the cluster's store.
  const peer = peers.find(({ nodeId }) => nodeId === leader.nodeId)
  if (peer?.report !== undefined || !(lacksLink || node!.storeFailure?.isForeign === true)) return undefined
  const answers = peer !== undefined && peer.failure === undefined
  return { key: leader.nodeId, holdMs: answers ? holdMs : HOLD_MS.unheardLeader }
}
