import type { ZooKeeper } from '@conclave/client'
import { messageOf, type Logger } from '@conclave/core'
import { Lock, RECIPE_ROOTS, SharedValue } from '@conclave/recipes'
import type { RecipeSource, RestartAnswer, Supervisor } from '@conclave/supervisor'
import type { Inspection } from '../records/agent-reports.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { isCommitted } from '../records/restart-record.ts'
import { decodeRequest, readRestartRecord } from '../control/restart-request.ts'

export interface RestartsOptions {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly agentId: string
  readonly program: string | undefined
  readonly supervisor: Supervisor
  readonly recipes: RecipeSource | undefined
  readonly logger: Logger
  /** Aborts when the agent begins to close. */
  readonly signal: AbortSignal
  readonly goneHosts: () => readonly string[]
  readonly onChange: () => void
}

/** The agent's side of `Cluster.restart`: it takes the requests, learns their outcome, and takes turns with other hosts. */
export class Restarts {
  /** The answer to the latest request, for the agent's znode. */
  answer: RestartAnswer | undefined
  inspection: Inspection | undefined
  /** See `RestartRequest.bakeEndsAtMs`. */
  bakeEndsAtMs: number | undefined
  /** Whether a caller restarts any program of the cluster. */
  isRequested = false
  readonly #options: RestartsOptions
  #servedId: string | undefined
  /** See `RecipeSource.onRestart`. */
  #onOutcome: ((isCommitted: boolean) => void) | undefined

  constructor(options: RestartsOptions) {
    this.#options = options
  }

  onAnswer(answer: RestartAnswer): void {
    if (answer.id !== this.#servedId) return
    this.answer = answer
    // The caller may have committed before this failure, so the outcome can still follow.
    if (answer.problem !== undefined) this.#onOutcome?.(false)
  }

  #tellOutcome(isCommitted: boolean): void {
    const onOutcome = this.#onOutcome
    this.#onOutcome = undefined
    onOutcome?.(isCommitted)
  }

  /** Runs until the signal aborts. */
  async serve(): Promise<void> {
    const { zk, layout, agentId, program, supervisor, signal, onChange } = this.#options
    let open: string | undefined
    let announced: string | undefined
    signal.addEventListener('abort', () => {
      if (open !== undefined && this.answer?.id !== open)
        this.answer = { id: open, problem: 'the agent shuts down' }
    })
    for await (const { data } of new SharedValue(zk, layout.restart).observe({ signal })) {
      const request = decodeRequest(data)
      const { id, trialMs = 0, bakeMs, allowLongPolls, commits = false, isCanary = false } = request
      const isOwnProgram = request.program === (program ?? null)
      this.isRequested = data !== null
      this.bakeEndsAtMs = isOwnProgram ? request.bakeEndsAtMs : undefined
      const ended = open ?? announced
      if (id !== ended && ended !== undefined) {
        void this.#conclude(ended)
        open = announced = undefined
      }
      if (id !== this.inspection?.id) this.inspection = undefined
      if (id !== undefined && isOwnProgram && request.inspects) this.inspection ??= this.#inspect(id)
      // The restart may fail before it reaches this host, whose link already names the new release.
      if (id !== announced && commits && !isCanary && isOwnProgram) {
        announced = id
        supervisor.order({ type: 'distrustDisk' })
      }
      if (id !== undefined && id !== this.#servedId && request.agentId === agentId) {
        open = this.#servedId = id
        this.#tellOutcome(false)
        this.#onOutcome = this.#options.recipes?.onRestart?.(
          request.apply ? { prunes: request.apply.prunes === true } : undefined,
        )
        supervisor.order({
          type: 'restart',
          id,
          trialMs,
          bakeMs,
          allowLongPolls,
          awaitsCommit: commits,
          // A restart that nobody commits may not have covered all hosts.
          isCanary: isCanary || !commits,
        })
      }
      onChange()
    }
  }

  /** Resolves when this host may stop a replica, and keeps the lock until `release` aborts. Without the lock, it may at once. */
  async takeTurn(release: AbortSignal): Promise<void> {
    const { zk, layout, program = '', logger } = this.#options
    const signal = AbortSignal.any([release, this.#options.signal])
    try {
      const lock = new Lock(zk, `${RECIPE_ROOTS.lock}/conclave.rollout.${layout.cluster}.${program}`)
      const lease = await lock.acquire({ signal })
      const unlock = (): void => void lease.release().catch(() => {})
      if (signal.aborted) unlock()
      else signal.addEventListener('abort', unlock)
    } catch (error) {
      if (!signal.aborted)
        logger.log('warn', 'the agent replaces its replicas without waiting for other hosts', {
          error: messageOf(error),
        })
    }
  }

  #inspect(id: string): Inspection {
    const { supervisor, goneHosts } = this.#options
    return { id, folder: '', ...supervisor.inspectDisk(), goneHosts: goneHosts() }
  }

  /** The request has ended. Only a restart that this host has passed can have been committed. */
  async #conclude(id: string): Promise<void> {
    const { zk, layout, program, supervisor, signal } = this.#options
    const { restartId, phase } = supervisor.snapshot().rollout ?? {}
    const record =
      restartId === id && phase === 'passed'
        ? await readRestartRecord({ zk, layout }, program, signal).catch(() => undefined)
        : undefined
    const hasPassed = record !== undefined && isCommitted(record, id)
    supervisor.order({ type: 'outcome', id, isCommitted: hasPassed })
    if (id === this.#servedId) this.#tellOutcome(hasPassed)
  }
}
