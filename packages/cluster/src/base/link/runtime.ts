import { UsageError } from '@conclave/core'

/**
 * Throws `UsageError` in a runtime whose TLS has no pre-shared keys. Such a process could win the election, and then serve
 * nobody.
 */
export function checkRuntime(
  { deno, bun }: Readonly<Record<string, string | undefined>> = process.versions,
): void {
  const [major = 0, minor = 0] = bun?.split('.').map(Number) ?? []
  const isOldBun = bun !== undefined && (major < 1 || (major === 1 && minor < 5))
  if (deno === undefined && !isOldBun) return
  throw new UsageError(
    `${deno === undefined ? `Bun ${bun}` : 'Deno'} has no TLS with pre-shared keys, which the links of a cluster need; ` +
      'use Node.js, Bun 1.5 or newer, or the HTTP API',
  )
}
