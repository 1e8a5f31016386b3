import { createHash } from 'node:crypto'
import { UsageError } from '../../errors.ts'
import { isRecord } from '../../json.ts'
import { parseJsonText } from '../../text/read-json.ts'
import { decodeText } from '../../text/read-text.ts'
import { readSmallFile } from './followed-files.ts'

/** What a token allows: adding to certain queues, reading figures, reading everything, or also changing it. @internal */
export type TokenScope = (typeof TOKEN_SCOPES)[number]

/** @internal */
export const TOKEN_SCOPES = ['add', 'figures', 'read', 'operate'] as const

/** Who sends a request, and what it may do. @internal */
export interface Grant {
  readonly name: string
  readonly scope: TokenScope
  /** Only with the scope `add`. */
  readonly queues?: readonly string[] | undefined
  /** The client has no token of a file, so `name` only describes it. */
  readonly isUnnamed?: true
}

/** An entry of a file of tokens. It has either the token or its hash. @internal */
export interface TokenEntry extends Grant {
  readonly token?: string | undefined
  readonly sha256?: string | undefined
}

const MIN_CHARS = 24
const MIN_DIFFERENT_CHARS = 8
const FIELDS = ['name', 'scope', 'queues', 'token', 'sha256']
const NAME = /^[\p{L}\p{M}\p{N}_.@+-]{1,64}$/u

/** @internal */
export function hashOfToken(token: string): string {
  return createHash('sha256').update(token).digest('hex')
}

export function hashOfEntry({ token, sha256 }: TokenEntry): string {
  return sha256?.toLowerCase() ?? hashOfToken(token!)
}

/** Says why a token is easy to guess. No check can tell whether a token is random. @internal */
export function weaknessOf(token: string): string | undefined {
  if (token.length < MIN_CHARS) return `it has fewer than ${MIN_CHARS} characters`
  if (new Set(token).size < MIN_DIFFERENT_CHARS)
    return `it has fewer than ${MIN_DIFFERENT_CHARS} different characters`
  const steps = new Set(Array.from(token.slice(1), (_, n) => token.charCodeAt(n + 1) - token.charCodeAt(n)))
  const isRepeated = token.slice(1).includes(token.slice(0, Math.ceil(token.length / 2)))
  return isRepeated || steps.size < MIN_DIFFERENT_CHARS - 1 ? 'it repeats itself, or counts' : undefined
}

/** Throws `UsageError`. @internal */
export function readTokenFile(path: string): readonly TokenEntry[] {
  return parseTokenFile(readSmallFile(path), path)
}

/** Throws `UsageError`. Its message quotes only names, because any other text may be a token in the wrong place. @internal */
export function parseTokenFile(bytes: Uint8Array, path: string): readonly TokenEntry[] {
  const text = decodeText(bytes, path)
  // A file that is being written is empty at first, which must not revoke all tokens.
  if (text.trim() === '') throw new UsageError(`${path} is empty: without tokens, write { "tokens": [] }`)
  const file = parseJsonText(text, path)
  if (!isRecord(file) || !Array.isArray(file['tokens']) || Object.keys(file).length > 1)
    throw new UsageError(`${path} must have the form { "tokens": [ ... ] }`)
  const names = new Set<string>()
  const holders = new Map<string, string>()
  return file['tokens'].map((given: unknown, index) => {
    const hasName = isRecord(given) && isName(given['name'])
    const place = `token ${index + 1}${hasName ? ` ('${String(given['name'])}')` : ''} of ${path}`
    const problem = problemOf(given)
    if (problem !== undefined) throw new UsageError(`${place} ${problem}`)
    const entry = given as TokenEntry
    const holder = holders.get(hashOfEntry(entry))
    if (names.has(entry.name)) throw new UsageError(`${place} has the name of an earlier token`)
    if (holder !== undefined) throw new UsageError(`${place} equals the token '${holder}'`)
    names.add(entry.name)
    holders.set(hashOfEntry(entry), entry.name)
    return entry
  })
}

function isName(name: unknown): boolean {
  return typeof name === 'string' && NAME.test(name)
}

function problemOf(entry: unknown): string | undefined {
  if (!isRecord(entry)) return 'must be an object with a name, a scope and a token'
  const { name, scope, queues, token, sha256 } = entry
  const unknown = Object.keys(entry).find(field => !FIELDS.includes(field))
  if (unknown !== undefined) {
    const shown = unknown.length < MIN_CHARS ? ` '${unknown}'` : ''
    return `has an unknown field${shown}; the fields are ${FIELDS.join(', ')}`
  }
  if (!isName(name)) return 'needs a name of up to 64 letters, digits and _ . @ + -, without spaces'
  if (!TOKEN_SCOPES.includes(scope as TokenScope)) return `needs one of the scopes ${TOKEN_SCOPES.join(', ')}`
  if (scope !== 'add' && queues !== undefined)
    return "has queues, which only the scope 'add' can be limited to"
  if (scope === 'add' && !isQueueList(queues)) return 'needs the exact names of its queues, such as ["mails"]'
  if ((token === undefined) === (sha256 === undefined)) return "needs either 'token' or 'sha256'"
  if (token === undefined)
    return typeof sha256 === 'string' && /^[\da-f]{64}$/i.test(sha256)
      ? undefined
      : "needs 64 hexadecimal digits in 'sha256'"
  if (typeof token !== 'string' || !/^[!-~]*$/.test(token))
    return 'must be a string of ASCII characters without spaces'
  const weakness = weaknessOf(token)
  return weakness && `is weak: ${weakness}; 'conclave tokens add' makes a good one`
}

function isQueueList(queues: unknown): boolean {
  const isQueue = (name: unknown): boolean => typeof name === 'string' && /^[^/*]+$/.test(name)
  return Array.isArray(queues) && queues.length > 0 && queues.every(isQueue)
}
