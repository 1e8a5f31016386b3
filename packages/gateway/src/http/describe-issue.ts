import type { z } from 'zod'

const TYPE_NAMES: Readonly<Record<string, string>> = {
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
  object: 'an object',
  record: 'an object',
}
const UNITS: Readonly<Record<string, string>> = { string: 'character', array: 'item' }

/** Replaces Zod's default messages, because the dashboard shows them to people. A schema's own message takes precedence. */
export function describeIssue(issue: z.core.$ZodRawIssue): string | undefined {
  switch (issue.code) {
    case 'too_small':
      return describeBound(issue.inclusive === false ? 'more than' : 'at least', issue.minimum, issue.origin)
    case 'too_big':
      return describeBound(issue.inclusive === false ? 'less than' : 'at most', issue.maximum, issue.origin)
    case 'invalid_type':
      return issue.input === undefined
        ? 'is required'
        : `must be ${TYPE_NAMES[issue.expected] ?? `a ${issue.expected}`}`
    case 'invalid_value':
      return `must be ${issue.values.map(value => JSON.stringify(value)).join(' or ')}`
    default:
      return undefined
  }
}

/** Zod limits each whole number to the safe range. A field's own bound says more, so the wider bound is left out. */
export function withoutImpliedBounds(issues: readonly z.core.$ZodIssue[]): z.core.$ZodIssue[] {
  const isImplied = (issue: z.core.$ZodIssue): boolean =>
    (issue.code === 'too_big' && issue.maximum === Number.MAX_SAFE_INTEGER) ||
    (issue.code === 'too_small' && issue.minimum === Number.MIN_SAFE_INTEGER)
  const hasOwnBound = ({ code, path }: z.core.$ZodIssue): boolean =>
    issues.some(other => !isImplied(other) && other.code === code && other.path.join() === path.join())
  return issues.filter(issue => !isImplied(issue) || !hasOwnBound(issue))
}

function describeBound(relation: string, bound: number | bigint, origin: string): string {
  const unit = UNITS[origin]
  if (unit === undefined) return `must be ${relation} ${bound}`
  return `must have ${relation} ${bound} ${unit}${bound === 1 ? '' : 's'}`
}
