import type { Clock, Timer } from '@conclave/core'
import type { ReachSurvey } from '../reach/reach-survey.ts'
import { BlockedMemberMachine } from './blocked-member-machine.ts'
import type { ShardMap } from './shard-map.ts'

/** Executes a `BlockedMemberMachine` for the member with this name. */
export class BlockedMember {
  readonly #machine = new BlockedMemberMachine()
  readonly #clock: Clock
  readonly #survey: ReachSurvey
  readonly #name: string
  readonly #setWithdrawn: (isWithdrawn: boolean) => void
  readonly #off: () => void
  #shards: ShardMap | undefined
  #timer: Timer | undefined

  constructor(clock: Clock, survey: ReachSurvey, name: string, setWithdrawn: (isWithdrawn: boolean) => void) {
    this.#clock = clock
    this.#survey = survey
    this.#name = name
    this.#setWithdrawn = setWithdrawn
    this.#off = survey.onChange(() => this.#step())
  }

  update(shards: ShardMap): void {
    this.#shards = shards
    this.#step()
  }

  close(): void {
    this.#off()
    this.#timer?.cancel()
  }

  #step(): void {
    const { map, own } = this.#survey
    const [machine, nowMs] = [this.#machine, this.#clock.nowMs()]
    const members = [...(this.#shards?.members.values() ?? [])]
    const isBlocked = map.isBlocked(own)
    machine.step({
      nowMs,
      isBlocked,
      hasSuccessor:
        isBlocked && members.some(({ state, address }) => state === 'ready' && map.isBetter(address, own)),
      ownsShards: this.#shards?.owners.includes(this.#name) === true,
    })
    this.#timer?.cancel()
    if (machine.wakeAtMs !== undefined)
      this.#timer = this.#clock.setTimer(machine.wakeAtMs - nowMs, () => this.#step(), { unref: true })
    this.#setWithdrawn(machine.isWithdrawn)
  }
}
