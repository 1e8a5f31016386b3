import { decodeBase64, isCount, isRecord, UsageError } from '@conclave/core'
import { pathProblem, type Acl } from '@conclave/protocol'

/** A line of an exported tree. In its JSON, the data are base64. */
export interface ZnodeLine {
  /** The path relative to the exported znode, which is `/`. */
  readonly path: string
  readonly data: Buffer | null
  readonly acl: readonly Acl[]
  /** The number of the next sequential child. */
  readonly counter?: number | undefined
}

const MAX_COUNTER = 2 ** 31 - 1

export function formatLine({ path, data, acl, counter }: ZnodeLine): string {
  return `${JSON.stringify({ path, data: data?.toString('base64') ?? null, acl, counter })}\n`
}

/** Checks each field of a parsed line. Throws `UsageError`, which quotes no data. */
export function toZnodeLine(value: unknown, number: number): ZnodeLine {
  const { path, data, acl, counter, ...others } = isRecord(value) ? value : {}
  if (typeof path !== 'string' || data === undefined || acl === undefined) {
    throw new UsageError(`line ${number} is not a znode with path, data and acl`)
  }
  for (const name of Object.keys(others)) {
    throw new UsageError(`line ${number} has the unknown field ${JSON.stringify(name)}`)
  }
  const problem = pathProblem(path)
  if (problem !== undefined) throw new UsageError(`the path of line ${number} is invalid: ${problem}`)
  const bytes = typeof data === 'string' ? decodeBase64(data) : data === null ? null : undefined
  if (bytes === undefined) throw new UsageError(`the data of line ${number} are not base64`)
  if (!Array.isArray(acl) || acl.length === 0 || !acl.every(isAclEntry)) {
    throw new UsageError(
      `the acl of line ${number} is not a list of entries such as {"perms":31,"scheme":"world","id":"anyone"}`,
    )
  }
  if (counter !== undefined && !(isCount(counter) && counter <= MAX_COUNTER))
    throw new UsageError(`the counter of line ${number} is not a whole number from 0 to ${MAX_COUNTER}`)
  return { path, data: bytes, acl, counter }
}

function isAclEntry(entry: unknown): entry is Acl {
  if (!isRecord(entry) || Object.keys(entry).length !== 3) return false
  const { perms, scheme, id } = entry
  // Servers store any 32 bits, so an export can have more than the five permissions.
  return (
    typeof perms === 'number' && perms === (perms | 0) && typeof scheme === 'string' && typeof id === 'string'
  )
}
