import type { Stat } from '@conclave/protocol'
import { NoAuthError } from '../server-errors.ts'

/**
 * Whether a znode exists, from the result of `exists`. For a znode without read permission, servers since 3.8.4 and
 * 3.9.2 reject with `NoAuthError`. For a missing znode, they check no permission.
 *
 * @internal
 */
export async function isPresent(stat: Promise<Stat | null>): Promise<boolean> {
  try {
    return (await stat) !== null
  } catch (error) {
    if (error instanceof NoAuthError) return true
    throw error
  }
}
