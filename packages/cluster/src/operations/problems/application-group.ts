import { groupOf, type Case, type ProblemGroup, type ProblemKind } from './problem.ts'
import { nameOrCount } from './words.ts'

const MAX_DESCRIBED = 3

/** Groups the problems of programs or services. `titleOf` gets their names, and whether there are several. */
export function applicationGroup(
  kind: ProblemKind,
  cases: readonly Case[],
  titleOf: (subject: string, isPlural: boolean) => string,
  count: number = cases.length,
): ProblemGroup | undefined {
  return groupOf(
    kind,
    cases,
    each => each,
    ({ scope }) => {
      const names = [...new Set(cases.map(nameOf))]
      const sentences = cases
        .slice(0, MAX_DESCRIBED)
        .map(each => `${nameOf(each)}${each.state === undefined ? '' : ` ${each.state}`}: ${each.message}.`)
      if (cases.length > MAX_DESCRIBED) sentences.push("'conclave status' lists the others.")
      return {
        title: titleOf(nameOrCount(names, scope), names.length > 1),
        detail: sentences.join(' '),
        count,
      }
    },
  )
}

function nameOf({ name }: Case): string {
  return name ?? 'The unnamed program'
}
