// The parts from which `message-shapes.ts` describes messages. A shape ignores unknown fields, which later releases may add.
// Shapes run for each task, so they use loops: a callback of `every` would be a new closure for each value.

import { isCount, isRecord } from '@conclave/core'
import type { Rule } from '../../base/tasks/option-rules.ts'

export type Shape = (value: unknown) => boolean

export const text: Shape = value => typeof value === 'string'
export const flag: Shape = value => typeof value === 'boolean'
export const number: Shape = Number.isFinite
export const count: Shape = isCount
export const amount: Shape = value => Number.isFinite(value) && (value as number) >= 0

export function among(...values: readonly unknown[]): Shape {
  return value => values.includes(value)
}

export function either(...shapes: readonly Shape[]): Shape {
  return value => {
    for (let at = 0; at < shapes.length; at++) if (shapes[at]!(value)) return true
    return false
  }
}

export function optional(shape: Shape): Shape {
  return value => value === undefined || shape(value)
}

export function listOf(shape: Shape): Shape {
  return value => {
    if (!Array.isArray(value)) return false
    for (let at = 0; at < value.length; at++) if (!shape(value[at])) return false
    return true
  }
}

export function tuple(...shapes: readonly Shape[]): Shape {
  return value => {
    if (!Array.isArray(value)) return false
    for (let at = 0; at < shapes.length; at++) if (!shapes[at]!(value[at])) return false
    return true
  }
}

type Fields = Readonly<Record<string, Shape>>

export function record(required: Fields, optionals: Fields = {}): Shape {
  const names = [...Object.keys(required), ...Object.keys(optionals)]
  const shapes = [...Object.values(required), ...Object.values(optionals)]
  const firstOptional = Object.keys(required).length
  return value => {
    if (!isRecord(value)) return false
    for (let at = 0; at < names.length; at++) {
      const field = value[names[at]!]
      if ((field !== undefined || at < firstOptional) && !shapes[at]!(field)) return false
    }
    return true
  }
}

/** Chooses the shape by a field. `others` applies to a name that the table lacks. */
export function byField(field: string, table: Fields, others: Shape = () => false): Shape {
  const shapes = new Map(Object.entries(table))
  return value =>
    isRecord(value) && text(value[field]) && (shapes.get(value[field] as string) ?? others)(value)
}

export function jsonOf(shape: Shape): Shape {
  return passing(line => shape(JSON.parse(line as string)))
}

/** For a check that refuses with a throw, or with `false`. */
export function passing(check: (value: never) => unknown): Shape {
  return value => {
    try {
      return check(value as never) !== false
    } catch {
      return false
    }
  }
}

export function fieldsOf(rules: Readonly<Record<string, Rule>>): Fields {
  return Object.fromEntries(Object.entries(rules).map(([name, { isValid }]) => [name, isValid]))
}
