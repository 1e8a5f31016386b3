import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import type { BullScene, ConclaveScene } from './scenes.ts'

export const HOUR = 3_600_000

/** One row of the guide, as the same story in both systems. Each function returns what its user has seen. */
export interface Row {
  readonly bullmq: (scene: BullScene) => Promise<unknown>
  readonly conclave: (scene: ConclaveScene) => Promise<unknown>
  readonly sees: unknown
  /** Only for a row that names a difference. */
  readonly seesInConclave?: unknown
}

/** By the text of the row's first cell. */
export type Rows = Readonly<Record<string, Row>>

export function fail(): never {
  throw new Error('no luck')
}

/** `hold` is a handler that runs until `open`. */
export function gate() {
  const { promise, resolve } = deferred()
  let entered = 0
  return {
    hold: () => (entered++, promise.then(() => 'done')),
    open: () => resolve(),
    /** Resolves to the number of the calls of `hold`, once it has reached `count`. */
    reached: (count = 1) => eventually(() => entered >= count && entered),
  }
}

/** The state of a job or a task, in BullMQ's words. */
export async function stateOf(item): Promise<string> {
  if ('getState' in item) return item.getState()
  try {
    const { state } = await item.info()
    return { running: 'active', succeeded: 'completed', dead: 'failed' }[state] ?? state
  } catch (error) {
    if (error.code === 'TASK_NOT_FOUND') return 'unknown'
    throw error
  }
}

export const statesOf = items => Promise.all(items.map(stateOf))

export const reach = (item, state: string) => eventually(async () => (await stateOf(item)) === state && state)

/** Adds a job or a task for each input, in order. */
export async function addEach(queue, inputs: unknown[], options = {}) {
  const added = []
  for (const input of inputs) added.push(await queue.add('run', input, options))
  return added
}
