// A join token is `conclave-join-VERSION.DATA.CHECKSUM`. The data are the variables that all three hubs share, as deflated JSON.

import { createHash } from 'node:crypto'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { acceptFormat, parseJson, UsageError } from '@conclave/core'
import { SECRET_VARIABLE } from '@conclave/hub/peers'
import { ACCESS_VARIABLE, KEY_VARIABLE, PEERS_VARIABLE, STORE_VARIABLE, type Variables } from '../options.ts'

/** docs/reference/rules/formats.md lists the versions. */
const TOKEN_FORMAT = 1
export const TOKEN_VARIABLE = 'CONCLAVE_JOIN_TOKEN'
export const MAX_TOKEN_BYTES: number = 64 * 1024
const TOKEN = /(conclave-join-(\d+)\.([\w-]+))\.([\da-f]{8})/

/** A token sets no other variables. The presets are among them, because a hub without them removes them for everyone. */
export const SHARED_VARIABLES: readonly string[] = [
  ...[PEERS_VARIABLE, SECRET_VARIABLE, KEY_VARIABLE, ACCESS_VARIABLE, STORE_VARIABLE],
  ...['PORT', 'ADDRESS', 'CLUSTER', 'WORKER_TIMEOUT', 'CLIENT_CONFIG'].map(name => `CONCLAVE_HUB_${name}`),
]

export function isPeer(variables: Variables): boolean {
  return Boolean(variables[PEERS_VARIABLE] && variables[SECRET_VARIABLE])
}

export function formatToken(variables: Variables): string {
  const data = deflateRawSync(JSON.stringify(sharedOf(variables))).toString('base64url')
  const body = `conclave-join-${TOKEN_FORMAT}.${data}`
  return `${body}.${checksumOf(body)}`
}

/** Whether the text contains a token up to its last character. */
export function hasWholeToken(text: string): boolean {
  return TOKEN.test(unwrap(text))
}

/** Finds a token in any text, such as the output of `hub init`. Throws `UsageError` and `NewerFormatError`, and quotes nothing. */
export function parseToken(text: string): Variables {
  const [, body, format, data, checksum] = TOKEN.exec(unwrap(text)) ?? []
  const advice = "'conclave hub token' on a hub's machine prints it again"
  if (!unwrap(text).includes('conclave-join-'))
    throw new UsageError(`this is not a join token, which starts with conclave-join: ${advice}`)
  const damaged = new UsageError(`the join token is mistyped or incomplete: ${advice}`)
  if (body === undefined || checksumOf(body) !== checksum) throw damaged
  acceptFormat({ format: Number(format) }, TOKEN_FORMAT, 'the join token')
  const variables = decode(data!)
  if (!isPeer(variables)) throw damaged
  return variables
}

function decode(data: string): Variables {
  try {
    const json = inflateRawSync(Buffer.from(data, 'base64url'), { maxOutputLength: MAX_TOKEN_BYTES })
    return sharedOf(parseJson(json) as Variables)
  } catch {
    return {}
  }
}

function sharedOf(variables: Variables): Variables {
  const names = SHARED_VARIABLES.filter(name => typeof variables[name] === 'string' && variables[name] !== '')
  return Object.fromEntries(names.map(name => [name, variables[name]]))
}

/** Terminals and mail wrap long lines, and PowerShell saves files as UTF-16. */
function unwrap(text: string): string {
  return text.replaceAll('\0', '').replace(/\s/g, '')
}

function checksumOf(body: string): string {
  return createHash('sha256').update(body).digest('hex').slice(0, 8)
}
