import { deferred } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { TreeCache } from '@conclave/recipes'
import type { RestartAnswer } from '@conclave/supervisor'
import { decodeAgentRecord } from '../records/agent-record.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { untilWoken } from '../../base/znodes/until-answered.ts'
import { agentsIn, refuseOldAgents } from './fleet-view.ts'
import { describeRunning } from './releases.ts'
import { decodeAnswer } from './restart-request.ts'
import type { ListedAgent } from './shares.ts'

/** Follows the records of all agents for the caller of one restart. */
export class RestartWatch {
  readonly #znodes: ClusterZnodes
  readonly #id: string
  readonly #cache: TreeCache
  readonly #begun = new Set<string>()
  #changed = deferred()

  constructor(znodes: ClusterZnodes, id: string) {
    this.#znodes = znodes
    this.#id = id
    this.#cache = new TreeCache(znodes.zk, znodes.layout.agents, { maxDepth: 1 })
    for (const name of ['added', 'changed', 'removed'] as const)
      this.#cache.on(name, () => this.#changed.resolve())
    this.#cache.on('changed', ({ path, data }) => {
      const record = decodeAgentRecord(data)
      if (record !== undefined && 'rollout' in record && record.rollout?.restartId === id)
        this.#begun.add(baseName(path))
    })
  }

  get agents(): readonly ListedAgent[] {
    return agentsIn(this.#cache)
  }

  /** Throws `OLD_RELEASE` if the restart concerns an agent that is too old. */
  refuseOldAgents({
    name,
    host,
  }: {
    readonly name?: string | undefined
    readonly host?: string | undefined
  }): void {
    refuseOldAgents(this.#cache, agent => agent.program === name && (host ?? agent.host) === agent.host)
  }

  start(signal: AbortSignal | undefined): Promise<void> {
    return this.#cache.start({ signal })
  }

  /** Returns `undefined` until the agent has answered this restart, and `gone` if it has no record. */
  answerOf({ agentId }: ListedAgent): Partial<RestartAnswer> | 'gone' | undefined {
    const znode = this.#cache.current.get(`${this.#znodes.layout.agents}/${agentId}`)
    if (znode === undefined) return 'gone'
    const answer = decodeAnswer(znode.data)
    return answer.id === this.#id ? answer : undefined
  }

  /** Whether the agent has ever reported progress in this restart. */
  hasBegun({ agentId }: ListedAgent): boolean {
    return this.#begun.has(agentId)
  }

  async until(condition: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    const { zk } = this.#znodes
    while (!condition() && zk.state !== 'closed') await untilWoken(zk, (this.#changed = deferred()), signal)
  }

  /** Like `until`, but also resolves after this time. */
  async untilOrAfter(condition: () => boolean, delayMs: number, signal: AbortSignal): Promise<void> {
    let isLate = false
    const timer = this.#znodes.zk.platform.clock.setTimer(delayMs, () => {
      isLate = true
      this.#changed.resolve()
    })
    await this.until(() => isLate || condition(), signal).finally(() => timer.cancel())
  }

  /** Resolves when each present agent has finished this restart, including its rollback. */
  untilSettled(signal: AbortSignal | undefined): Promise<void> {
    return this.until(() => !this.agents.some(({ rollout }) => rollout?.restartId === this.#id), signal)
  }

  /** Says what the program runs after a failed restart, and names the hosts that have a problem. */
  describeResult(program: string | undefined): string {
    const agents = this.agents.filter(agent => agent.program === program)
    const problems = agents.flatMap(({ host, health }) =>
      health?.problem ? `On ${host}, ${health.problem}` : [],
    )
    return [describeRunning(agents), ...problems].join('. ')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cache.close()
  }
}
