import type { Stage } from './stage.ts'

export interface Turn {
  readonly tasks: number
  /** Default: the time of the whole turn. */
  readonly seconds?: number
  readonly details: readonly number[]
}

/** One row of a benchmark: a load that each system gets in turns. */
export interface Comparison {
  readonly title: string
  readonly unit: 'task' | 'flow'
  /** The headings of the columns after the throughput. Paired runs treat each column as a cost. */
  readonly details: readonly string[]
  /** The number of processes with producers. */
  readonly processes: number
  /** How long all systems are idle before each round. Default: no pause. */
  readonly pauseSeconds?: number
  readonly warmUp: {
    /** Compilers count calls, so a fixed time would leave a slow system colder than a fast one. */
    readonly tasks: number
    /** Rows with the same name run the same code, so they share a warm-up. Default: the title. */
    readonly name?: string
    /** Default: the row's own `run`. */
    readonly run?: Comparison['run']
  }
  readonly run: (stage: Stage, seconds: number) => Promise<Turn>
}
