import type { HubHealth, HubsHealth } from '@conclave/cluster'

/** These problems slow no request down. Any other problem, even of an unknown kind, may keep a request waiting. */
const HARMLESS_CHECKS: readonly string[] = ['memory', 'clock']

export function mayStall({ state, problems }: HubHealth): boolean {
  return state === 'silent' || problems.some(({ check }) => !HARMLESS_CHECKS.includes(check))
}

/** Joins what several hubs know. One hub may be alone in seeing a fault, so each problem and each doubt counts. */
export function worstOf(given: readonly (HubsHealth | undefined)[]): HubsHealth | undefined {
  const views = given.filter(view => view !== undefined)
  const [first, ...others] = views
  if (first === undefined) return undefined
  const members = new Map(first.members.map(member => [member.name, member]))
  for (const member of others.flatMap(view => view.members)) {
    const known = members.get(member.name)
    // Each view files the silence of a hub under another member.
    const isKnown = (cause: string, check: string): boolean =>
      [...members.values()].some(
        ({ name, problems }) =>
          (check === 'peer' || name === member.name) && problems.some(each => each.cause === cause),
      )
    const problems = member.problems.filter(({ cause, check }) => !isKnown(cause, check))
    members.set(member.name, { ...(known ?? member), problems: [...(known?.problems ?? []), ...problems] })
  }
  return {
    members: [...members.values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(first.survivesLoss !== undefined && {
      survivesLoss: views.every(view => view.survivesLoss !== false),
    }),
  }
}
