import { parseArgs } from 'node:util'
import { runVitest } from './run-vitest.mjs'

/** Parses options with whole numbers, each with a default. Ends the process if an argument is invalid. */
export function readNumbers(args, defaults) {
  const names = Object.keys(defaults)
  try {
    const options = Object.fromEntries(names.map(name => [name, { type: 'string' }]))
    const { values } = parseArgs({ args, options })
    const numbers = { ...defaults }
    for (const [name, value] of Object.entries(values)) {
      const text = String(value)
      if (!/^\d+$/.test(text)) throw new Error(`--${name} must be a whole number, not ${text}`)
      numbers[name] = Number(text)
    }
    return numbers
  } catch (error) {
    console.error(`${error.message}\nusage: ${names.map(name => `[--${name} N]`).join(' ')}`)
    process.exit(2)
  }
}

/** A long run must not end like a test that hangs. */
const TEST_TIMEOUT_MS = 3_600_000

/** Runs Vitest with additional environment variables. Ends the process if a test fails, or if none runs. */
export function runTests(args, env) {
  const { passed, failures } = runVitest([...args, `--testTimeout=${TEST_TIMEOUT_MS}`], { env })
  if (passed === 0 || failures.length > 0) process.exit(1)
}
