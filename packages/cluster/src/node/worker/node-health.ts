import { isRecord, TypedEmitter, UsageError, type Logger } from '@conclave/core'
import { HealthMonitor, type Health, type HealthCheckPlatform, type HealthOptions } from '@conclave/discovery'

/** The problem goes into the registry and into each report, so a check's long message is cut. */
const MAX_PROBLEM_CHARS = 500

/** Throws `UsageError` for checks that can never pass. */
export function checkHealthOptions(health: HealthOptions): void {
  if (!isRecord(health) || ![health.check].flat().every(check => typeof check === 'function'))
    throw new UsageError('health must be an object whose `check` is a function or a list of functions')
  for (const name of ['intervalMs', 'timeoutMs', 'failuresToRemove', 'successesToRestore'] as const) {
    const value = health[name]
    if (value !== undefined && !(value > 0 && Number.isFinite(value)))
      throw new UsageError(`health.${name} is ${value}; it must be a number greater than 0`)
  }
}

interface HealthEvents {
  /** The node has begun to fail, or has recovered. */
  turned: undefined
  /** `problem` has another value. */
  problem: undefined
}

/** The verdict of a node's own health checks, and of its ability to load the task modules. */
export class NodeHealth {
  readonly #monitor: HealthMonitor | undefined
  readonly #logger: Logger
  readonly #events = new TypedEmitter<HealthEvents>()
  /** Why no thread can start, by the id of the worker or pool. */
  readonly #loadFailures = new Map<string, string>()
  #checkProblem: string | undefined
  #problem: string | undefined

  constructor(platform: HealthCheckPlatform, logger: Logger, options: HealthOptions | undefined) {
    this.#logger = logger
    this.#monitor = options && new HealthMonitor(platform, options)
    this.#monitor?.on('checked', health => this.#onChecked(health))
  }

  /** The load failure or the reason of the last failed check, for as long as the node counts as failing. */
  get problem(): string | undefined {
    return this.#problem
  }

  get needsRestart(): boolean {
    return this.#loadFailures.size > 0
  }

  setLoadFailure(workerId: string, reason: string | undefined): void {
    if (reason === undefined) this.#loadFailures.delete(workerId)
    else
      this.#loadFailures.set(
        workerId,
        `restart this node, because it cannot load the code that it started with: ${reason}`,
      )
    this.#update()
  }

  on(name: keyof HealthEvents, listener: () => void): void {
    this.#events.on(name, listener)
  }

  /** Resolves after the first check, whatever its result. */
  async start(): Promise<void> {
    await this.#monitor?.start()
  }

  close(): void {
    this.#monitor?.close()
  }

  #onChecked({ isHealthy, problem }: Health): void {
    // A failing node needs several successes to recover. Until then, its last problem stands.
    this.#checkProblem = isHealthy ? undefined : (problem ?? this.#checkProblem)
    this.#update()
  }

  #update(): void {
    const last = this.#problem
    const [problem = this.#checkProblem] = this.#loadFailures.values()
    const isHealthy = problem === undefined
    this.#problem = problem?.slice(0, MAX_PROBLEM_CHARS)
    if (this.#problem === last) return
    if (isHealthy) this.#logger.log('info', 'the node passes its health checks, and takes tasks')
    else if (this.needsRestart) this.#logger.log('error', 'the node takes no tasks', { reason: problem })
    else if (last === undefined)
      this.#logger.log('warn', 'the node takes no tasks, because a health check fails', {
        reason: this.#problem,
      })
    if (isHealthy || last === undefined) this.#events.emit('turned', undefined)
    this.#events.emit('problem', undefined)
  }
}
