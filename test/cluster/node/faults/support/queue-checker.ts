import type { Life, QueueHistory } from './queue-history.ts'

/** Finds broken guarantees of queues and flows. Returns one sentence for each case. Call it when the producer has ended. */
export function checkQueues({ lives, totals }: QueueHistory): readonly string[] {
  const inOrder = [...lives].sort(([a], [b]) => a - b)
  const problems = [...inOrder.flatMap(each => [...problemsOf(...each)]), ...overtakings(inOrder)]
  const count = inOrder.filter(([, { add, taskIds }]) => add?.key !== undefined && taskIds.size > 0).length
  if (totals?.added === count && totals.succeeded === count) return problems
  return [
    ...problems,
    `miscounted: ${count} tasks have run, with ${totals?.added} adds and ${totals?.succeeded} results`,
  ]
}

function* problemsOf(serial: number, { add, taskIds, seen, outcome }: Life): Generator<string> {
  if (taskIds.size > 1) yield `added twice: task ${serial} has the ids ${[...taskIds].join(' and ')}`
  if (add?.outcome === 'not-applied' && taskIds.size > 0) yield `refused, but added: task ${serial}`
  if (add?.outcome === 'added' && outcome?.value !== serial)
    yield `lost or wrong: task ${serial} has the result ${JSON.stringify(outcome?.value)}`
  for (const [name, values] of seen)
    if (values.size > 1) yield `recorded twice: flow ${serial} has seen ${values.size} values of ${name}`
}

/** An attempt on a host that is cut off may go on at any time, so only the first attempts and the first successes count. */
function* overtakings(inOrder: readonly [number, Life][]): Generator<string> {
  const last = new Map<string, [number, Life]>()
  for (const [serial, life] of inOrder) {
    if (life.add?.key === undefined || life.add.outcome !== 'added') continue
    const [earlier, { endedAt = -1 } = {}] = last.get(life.add.key) ?? []
    if (life.beganAt < endedAt)
      yield `out of order: task ${serial} has begun before the end of task ${earlier}`
    last.set(life.add.key, [serial, life])
  }
}
