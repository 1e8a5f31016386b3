import { exportsOf } from './declarations.ts'

/** Returns the names that `conclave/<topic>` or `conclave` itself exports. */
export function listedNamesOf(topic?: string): readonly string[] {
  const symbols = exportsOf(
    `packages/conclave/dist/${topic === undefined ? 'index' : `entries/${topic}`}.d.ts`,
  )
  return [...new Set(symbols.map(({ name }) => name))]
}
