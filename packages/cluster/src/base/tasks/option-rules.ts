import { isCount, isRecord, unknownOptionError, UsageError } from '@conclave/core'
import { isLabels } from './task-options.ts'
import { isValueEncoding } from './value-encoding.ts'

/** The valid values of an option. */
export interface Rule {
  readonly isValid: (value: unknown) => boolean
  readonly mustBe: string
}

/** The rule of each option of a call. The compiler notices a missing one. */
export type Rules<Options> = { readonly [Name in keyof Options]-?: Rule }

/** The upper limit of `rateLimit.max`, because the leader keeps a timestamp for each start. */
const MAX_RATE = 1_000_000

const isPositive = (value: unknown): value is number => isCount(value) && value >= 1

/** For an option that its call checks itself, or passes on. */
export const UNCHECKED: Rule = { isValid: () => true, mustBe: 'anything' }
export const SIGNAL: Rule = {
  isValid: value => value === null || typeof (value as AbortSignal).addEventListener === 'function',
  mustBe: 'an AbortSignal, such as controller.signal',
}
export const FLAG: Rule = { isValid: value => typeof value === 'boolean', mustBe: 'true or false' }
export const AMOUNT: Rule = { isValid: isPositive, mustBe: 'a whole number from 1' }
export const DURATION: Rule = { isValid: isPositive, mustBe: 'a whole number of milliseconds from 1' }
export const DELAY: Rule = { isValid: isCount, mustBe: 'a whole number of milliseconds from 0' }

export const RATE_LIMIT: Rule = {
  isValid: value =>
    hasOnly(value, ['max', 'durationMs']) &&
    isPositive(value['max']) &&
    value['max'] <= MAX_RATE &&
    isPositive(value['durationMs']),
  mustBe: `{ max, durationMs }, with whole numbers from 1, and max up to ${MAX_RATE}`,
}

/** The options that the tasks of jobs and of queues have in common. */
export const TASK_RULES = {
  attempts: AMOUNT,
  backoff: {
    isValid: value =>
      hasOnly(value, ['delayMs', 'maxDelayMs', 'jitter']) &&
      (value['jitter'] === undefined || FLAG.isValid(value['jitter'])) &&
      isPositive(value['delayMs']) &&
      (value['maxDelayMs'] === undefined || isPositive(value['maxDelayMs'])),
    mustBe: '{ delayMs, maxDelayMs }, with whole numbers of milliseconds from 1, and perhaps jitter: false',
  },
  timeoutMs: DURATION,
  priority: { isValid: Number.isSafeInteger, mustBe: 'a whole number' },
  needs: { isValid: isLabels, mustBe: 'a list of labels' },
  encoding: { isValid: isValueEncoding, mustBe: 'json or rich' },
} as const satisfies Record<string, Rule>

/** The limits of a whole job, from `submit` or `map`. */
export const JOB_LIMIT_RULES = {
  concurrency: AMOUNT,
  rateLimit: RATE_LIMIT,
  deadlineMs: DURATION,
} as const satisfies Record<string, Rule>

/**
 * Checks the options of every call that starts tasks. Throws `UsageError` for a value that can never work, and for an unknown
 * option, with the name that was probably meant.
 */
export function checkByRules(call: string, options: object, rules: Readonly<Record<string, Rule>>): void {
  if (typeof options !== 'object' || options === null)
    throw new UsageError(`the options of ${call} must be an object`)
  for (const name in options) {
    const value: unknown = options[name as keyof typeof options]
    if (value === undefined) continue
    if (!Object.hasOwn(rules, name)) throw unknownOptionError(call, name, Object.keys(rules))
    if (!rules[name]!.isValid(value)) throw new UsageError(describeInvalid(name, value, rules[name]!))
  }
}

/** Hides fields from `checkByRules`, because programs share one object of options among several calls. */
export function without(options: object, hidden: readonly string[]): object {
  if (!isRecord(options)) return options
  return Object.fromEntries(Object.entries(options).filter(([name]) => !hidden.includes(name)))
}

/** For an option whose `null` stands for its default. */
export function orNull({ isValid, mustBe }: Rule): Rule {
  return { isValid: value => value === null || isValid(value), mustBe }
}

export function describeInvalid(name: string, value: unknown, { mustBe }: Rule): string {
  const text = typeof value === 'object' ? jsonOf(value) : String(value as string)
  return `${name} is ${text === '' ? 'empty' : text.length > 100 ? `${text.slice(0, 100)}...` : text}; it must be ${mustBe}`
}

/** JSON has no form for a bigint or a cycle. */
function jsonOf(value: object | null): string {
  try {
    return JSON.stringify(value)
  } catch {
    return 'an object that JSON cannot represent'
  }
}

export function hasOnly(value: unknown, names: readonly string[]): value is Record<string, unknown> {
  return isRecord(value) && Object.keys(value).every(name => names.includes(name))
}
