import { isDeepStrictEqual } from 'node:util'
import type { Command, Option } from 'commander'
import { warn } from '../terminal/output.ts'

/** These flags name data, or what to act on. Dropping one of their values would leave work undone. */
const SINGLE_FLAGS = /^--(input|from|file|all|queue|state|.*key(-field)?|acl|hosts|members|add|remove)$/

/**
 * Makes a command notice a flag with a second, different value, unless the flag collects its values. A setting takes the last value
 * with a warning, because scripts override their own defaults like that. The other flags are refused.
 */
export function noticeRepeatedFlags(command: Command): void {
  for (const option of command.options.filter(({ required, optional }) => required || optional)) {
    const name = option.attributeName()
    let earlier: unknown
    // Commander's own listener runs between these two. Its types do not show that a command is an `EventEmitter`.
    ;(command as unknown as NodeJS.EventEmitter).prependListener(`option:${option.name()}`, () => {
      earlier = command.getOptionValueSource(name) === 'cli' ? command.getOptionValue(name) : undefined
    })
    command.on(`option:${option.name()}`, () => {
      if (earlier !== undefined && !includes(command.getOptionValue(name), earlier)) report(command, option)
    })
  }
}

function includes(value: unknown, earlier: unknown): boolean {
  if (!Array.isArray(value) || !Array.isArray(earlier)) return isDeepStrictEqual(value, earlier)
  return earlier.every(item => value.some(each => isDeepStrictEqual(each, item)))
}

function report(command: Command, option: Option): void {
  const flag = option.long ?? option.short!
  if (SINGLE_FLAGS.test(flag)) command.error(`error: ${flag} takes one value, but has two different ones`)
  warn(`${flag} has two different values, and the last one counts.`)
}
