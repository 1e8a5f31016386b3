import { isRecord } from '@conclave/core'
import { Refusal } from '../../http/refusal.ts'
import { parseFilter, type Comparison, type Expression } from './parse-filter.ts'
import type { Selectors, Shape } from './selectors.ts'

/** Whether an item belongs into the answer. */
export type Filter = (item: unknown) => boolean

export const EVERYTHING: Filter = () => true

/** Throws `Refusal` for an expression that does not fit the selectors. */
export function compileFilter(text: string, selectors: Selectors): Filter {
  return text === '' ? EVERYTHING : compile(parseFilter(text), selectors)
}

function compile(expression: Expression, selectors: Selectors): Filter {
  if ('selector' in expression) return descend(expression, selectors, expression.selector)
  if (expression.kind === 'not') {
    const operand = compile(expression.operand, selectors)
    return item => !operand(item)
  }
  const operands = expression.operands.map(each => compile(each, selectors))
  if (expression.kind === 'and') return item => operands.every(operand => operand(item))
  return item => operands.some(operand => operand(item))
}

function descend(comparison: Comparison, shape: Shape, names: readonly string[]): Filter {
  const [name, ...rest] = names
  if (name === undefined) {
    const holds = testOf(comparison, shape)
    return value => holds(value) !== comparison.isNegated
  }
  if (Array.isArray(shape)) {
    const matches = descend(comparison, shape[0], names)
    return list => Array.isArray(list) && list.some(matches)
  }
  if (typeof shape === 'string') throw mistake(comparison, `has no field ${name}`)
  const ofEntries = shape['*']
  if (ofEntries === undefined && !Object.hasOwn(shape, name))
    throw mistake(comparison, `is unknown: instead of ${name}, use one of ${Object.keys(shape).join(', ')}`)
  const matches = descend(comparison, ofEntries ?? shape[name]!, rest)
  // An absent field has Go's zero value, but an absent entry of a map equals nothing.
  const ifAbsent =
    ofEntries === undefined ? matches(undefined) : (comparison.kind === 'empty') !== comparison.isNegated
  return value => (isRecord(value) && Object.hasOwn(value, name) ? matches(value[name]) : ifAbsent)
}

function testOf(comparison: Comparison, shape: Shape): Filter {
  const { kind, value: wanted } = comparison
  if (kind === 'equals') return equalityOf(comparison, shape)
  const isList = Array.isArray(shape)
  if (shape === 'string' || (isList && (kind === 'empty' || shape[0] === 'string'))) {
    if (kind === 'empty') return (value = '') => (value as string | unknown[]).length === 0
    return (value = '') => (value as string | string[]).includes(wanted)
  }
  if (typeof shape === 'string' || !('*' in shape))
    throw mistake(comparison, 'is no string, list of strings or map')
  if (kind === 'empty') return (map = {}) => Object.keys(map as object).length === 0
  return (map = {}) => Object.hasOwn(map as object, wanted)
}

function equalityOf(comparison: Comparison, shape: Shape): Filter {
  const wanted = comparison.value
  if (typeof shape !== 'string') throw mistake(comparison, 'has several values, so == and != do not apply')
  if (shape === 'string') return (value = '') => value === wanted
  if (shape === 'number' && /^-?(0|[1-9]\d*)$/.test(wanted)) return (value = 0) => value === Number(wanted)
  if (shape === 'boolean' && /^(1|t|true)$/i.test(wanted)) return value => value === true
  if (shape === 'boolean' && /^(0|f|false)$/i.test(wanted)) return value => value !== true
  throw mistake(comparison, `is a ${shape}, and cannot equal ${JSON.stringify(wanted)}`)
}

function mistake({ selector }: Comparison, what: string): Refusal {
  return new Refusal(400, `The filter's selector ${selector.join('.')} ${what}`)
}
