import type { History, Holding } from './journal.ts'

/** Finds more holders than a right allows, and tokens that do not rise. Returns one sentence for each case. */
export function checkLeases({ holdings }: History): readonly string[] {
  const rights = new Map<string, Holding[]>()
  for (const holding of holdings) {
    if (!rights.has(holding.right)) rights.set(holding.right, [])
    rights.get(holding.right)!.push(holding)
  }
  return [...rights.values()].flatMap(ofOneRight => {
    // The clock is coarse, so two leases can begin at the same time without an overlap.
    const inOrder = ofOneRight.sort((a, b) => a.fromMs - b.fromMs || Number(tokenOf(a) - tokenOf(b)))
    return [...overlaps(inOrder), ...fallingTokens(inOrder)]
  })
}

function* overlaps(inOrder: readonly Holding[]): Generator<string> {
  let present: Holding[] = []
  for (const next of inOrder) {
    present = present.filter(({ untilMs }) => untilMs > next.fromMs)
    const rivals = present.filter(({ isShared }) => isShared !== true || next.isShared !== true)
    if (rivals.length >= (next.places ?? 1)) {
      const forMs = Math.min(...rivals.map(({ untilMs }) => untilMs)) - next.fromMs
      yield `overlap: ${nameOf(next)} got the ${next.right} ${forMs} ms before the end of ${rivals.map(nameOf).join(' and ')}`
    }
    present.push(next)
  }
}

/** Holders that may hold together can write their first heartbeats in any order, so only rivals are compared. */
function* fallingTokens(inOrder: readonly Holding[]): Generator<string> {
  let highest: Holding | undefined
  let highestExclusive: Holding | undefined
  for (const next of inOrder.filter(({ places = 1 }) => places === 1)) {
    const rival = next.isShared === true ? highestExclusive : highest
    if (rival !== undefined && tokenOf(next) <= tokenOf(rival))
      yield `falling token: ${nameOf(next)} got the ${next.right} after ${nameOf(rival)}`
    highest = higher(highest, next)
    if (next.isShared !== true) highestExclusive = higher(highestExclusive, next)
  }
}

/** Finds accepted tasks without exactly one right result. Call it when the submitters have ended. */
export function checkResults({ jobs }: History): readonly string[] {
  return [...jobs].flatMap(([job, { tasks, results, failure }]) => {
    const counts = new Array<number>(tasks).fill(0)
    for (const { index } of results) counts[index]!++
    const cases = {
      'lost results': counts.filter(count => count === 0).length,
      'repeated results': counts.filter(count => count > 1).length,
      'wrong results': results.filter(({ isRight }) => !isRight).length,
    }
    const reason = failure === undefined ? '' : ` (${failure})`
    return Object.entries(cases)
      .filter(([, count]) => count > 0)
      .map(([what, count]) => `${what}: ${count} of ${tasks} in the job ${job}${reason}`)
  })
}

function higher(a: Holding | undefined, b: Holding): Holding {
  return a !== undefined && tokenOf(a) > tokenOf(b) ? a : b
}

function tokenOf({ token }: Holding): bigint {
  return BigInt(token)
}

function nameOf({ holder, token }: Holding): string {
  return `${holder} (token ${token})`
}
