// A process reports the outages of a service that only it can see: its `lead` has rejected, its calls cannot connect to a
// listed address, or its fencing tokens have gone back. `OwnRecord` writes such an ephemeral record, and
// `readServiceProblems` sums them up for the views.

import { isRecord, parseJson } from '@conclave/core'
import { baseName, childPath, parentPath } from '@conclave/protocol'
import { RECIPE_ROOTS, SERVICE_PROBLEMS_ROOT } from '@conclave/recipes'

/** docs/reference/rules/formats.md lists the versions. */
const FORMAT = 1
const MAX_ADDRESSES = 10
/** Fits a DNS name with a port or a pid. */
const MAX_TEXT_CHARS = 300
/** Any other name or code may be a message in disguise. */
const IDENTIFIER = /^[\w$.-]{1,64}$/

/** An error without its message, which can contain secrets. @internal */
export interface ErrorIdentity {
  readonly name: string
  readonly code?: string | undefined
}

/** Starts the name of a record's znode, so that many records of one kind cannot hide the other kinds. */
export type RecordKind = 'lead' | 'calls' | 'tokens'

export interface Failure {
  /** `host:port`. Only the failures of calls have an address. */
  readonly address?: string | undefined
  readonly error: ErrorIdentity
}

export interface ProblemRecord {
  /** `host:pid`. */
  readonly process: string
  readonly failures: readonly Failure[]
}

export function identityOfError(error: unknown): ErrorIdentity {
  const { name, code } = Object(error) as { name?: unknown; code?: unknown }
  const codeText = Number.isSafeInteger(code) ? String(code) : code
  return { name: isIdentifier(name) ? name : 'Error', ...(isIdentifier(codeText) && { code: codeText }) }
}

export function encodeProblemRecord({ process, failures }: ProblemRecord): string {
  return JSON.stringify({ format: FORMAT, process, failures: bounded(failures) })
}

/** Returns `undefined` for a newer format, and for the data of other programs. */
export function decodeProblemRecord(data: Uint8Array | null): ProblemRecord | undefined {
  const record = parseJson(data)
  const { format, process, failures } = isRecord(record) ? record : {}
  if (format !== FORMAT || typeof process !== 'string' || !Array.isArray(failures)) return undefined
  return { process: process.slice(0, MAX_TEXT_CHARS), failures: bounded(failures.filter(isRecord)) }
}

/** Returns the name that `cluster.service` takes for the service at this path. */
export function serviceNameOf(path: string): string {
  return parentPath(path) === RECIPE_ROOTS.service ? baseName(path) : path
}

export function electionOf(serviceName: string): string {
  return RECIPE_ROOTS.election + (serviceName.startsWith('/') ? serviceName : `/${serviceName}`)
}

export function folderOf(serviceName: string, root: string = SERVICE_PROBLEMS_ROOT): string {
  return childPath(root, serviceName.replaceAll('%', '%25').replaceAll('/', '%2F'))
}

export function serviceOfFolder(folderName: string): string {
  return folderName.replaceAll('%2F', '/').replaceAll('%25', '%')
}

function bounded(failures: readonly { address?: unknown; error?: unknown }[]): Failure[] {
  return failures.slice(0, MAX_ADDRESSES).map(({ address, error }) => ({
    ...(typeof address === 'string' && { address: address.slice(0, MAX_TEXT_CHARS) }),
    error: identityOfError(error),
  }))
}

function isIdentifier(value: unknown): value is string {
  return typeof value === 'string' && IDENTIFIER.test(value)
}
