import { forShell, parseJsonText } from '@conclave/core'

/** Reads the value of an `--input` option. Throws `UsageError`. */
export function parseInput(text: string): unknown {
  return parseJsonArgument(text, 'the input')
}

/** `what` names the argument in a `UsageError`. */
export function parseJsonArgument(text: string, what: string): unknown {
  const advice = /^\s*[[{"]/.test(text) ? undefined : `write ${forShell(JSON.stringify(text))}`
  return parseJsonText(text, what, { advice })
}
