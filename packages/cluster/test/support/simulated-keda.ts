import type { FleetTarget } from '../../src/fleet/records/fleet-records.ts'

/** The defaults of KEDA and of the Horizontal Pod Autoscaler (HPA), in seconds. */
const [POLL, COOLDOWN, SYNC, STABILIZATION] = [30, 300, 15, 300]
const TOLERANCE = 0.1

/** KEDA scales between 0 and 1, and the HPA above that. */
export class SimulatedKeda {
  readonly #target: FleetTarget
  readonly #slots: number
  #recommendations: number[] = []
  #activeAt = -Infinity
  #pods: number

  constructor(target: FleetTarget, slots: number) {
    this.#target = target
    this.#slots = slots
    this.#pods = target.min
  }

  /** Call this each second. Returns the number of pods. */
  step(second: number, metric: number): number {
    const { min, max } = this.#target
    if (second % POLL === 0) {
      if (metric > 0) this.#activeAt = second
      this.#pods = Math.max(min, second - this.#activeAt < COOLDOWN ? this.#pods || 1 : 0)
    }
    const pods = this.#pods
    if (pods === 0 || second % SYNC !== 0) return pods
    const isTolerated = Math.abs(metric / (this.#slots * pods) - 1) <= TOLERANCE
    const wanted = isTolerated ? pods : Math.ceil(metric / this.#slots)
    this.#recommendations = [...this.#recommendations, wanted].slice(-STABILIZATION / SYNC)
    const next =
      wanted > pods
        ? Math.min(wanted, Math.max(2 * pods, pods + 4))
        : Math.min(pods, Math.max(...this.#recommendations))
    this.#pods = Math.min(max, Math.max(1, min, next))
    return this.#pods
  }
}
