import { Stage, type Settings } from './stage.ts'
import type { System } from './system.ts'

/** Keeps the systems running from one row to the next, so that each starts and warms up only once. */
export class StagePool implements AsyncDisposable {
  readonly #stages = new Map<System, Stage>()

  /** Ends the systems that this row does not need as they are. A profile covers one row. */
  async take(systems: readonly System[], settings: Settings, processes: number): Promise<Stage[]> {
    for (const [system, stage] of this.#stages) {
      if (systems.includes(system) && stage.producers.length === processes && settings.profile === '')
        continue
      this.#stages.delete(system)
      await stage[Symbol.asyncDispose]()
    }
    for (const system of systems)
      if (!this.#stages.has(system)) this.#stages.set(system, await Stage.start(system, settings, processes))
    return systems.map(system => this.#stages.get(system)!)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.clear()
  }

  /** For a row that starts its own system. */
  async clear(): Promise<void> {
    for (const stage of this.#stages.values()) await stage[Symbol.asyncDispose]()
    this.#stages.clear()
  }
}
