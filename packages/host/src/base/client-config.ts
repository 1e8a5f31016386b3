import { dirname, resolve } from 'node:path'
import type { ClusterOptions } from '@conclave/cluster'
import { isRecord, parseJsonText, UsageError, type TlsOptions } from '@conclave/core'
import { readPemFile, readTextFile } from './text-file.ts'

/** How to connect to servers, and who the client is. The fields are options of `joinCluster` and `connectCluster`. */
export interface ClientConfig extends Pick<ClusterOptions, 'sessionTimeoutMs' | 'auth' | 'sasl' | 'tls'> {
  /** The servers, `host:port,host:port/chroot`. */
  readonly connect?: string
}

/** The type of each field of the file. */
const FIELDS = new Map<string, { readonly isValid: (value: unknown) => boolean; readonly mustBe: string }>([
  ['connect', { isValid: value => typeof value === 'string', mustBe: 'a string' }],
  ['sessionTimeoutMs', { isValid: value => typeof value === 'number', mustBe: 'a number without quotes' }],
  ['auth', { isValid: value => Array.isArray(value) && value.every(isRecord), mustBe: 'a list of objects' }],
  ['sasl', { isValid: isRecord, mustBe: 'an object' }],
  ['tls', { isValid: isRecord, mustBe: 'an object' }],
])

/** These fields of `tls` are paths, relative to the folder of the file. */
const TLS_FILES = ['ca', 'cert', 'key'] as const

/**
 * Reads a JSON file with the options of a connection, so that secrets need not be in a program or on a command line. In
 * `tls`, the fields `ca`, `cert` and `key` name PEM files, which are read again for each connection. Throws `UsageError`.
 */
export function readClientConfig(path: string): ClientConfig {
  const { tls, ...others } = readClientConfigFile(path)
  if (tls === undefined) return others
  const readTls = (): TlsOptions => mapFiles(tls, readPemFile)
  // Read the files now to report a wrong path at once. Otherwise the connection would fail for ever.
  readTls()
  return { ...others, tls: readTls }
}

type ClientConfigFile = Omit<ClientConfig, 'tls'> & { readonly tls?: TlsOptions }

/** Like `readClientConfig`, but `tls` has the absolute paths of the PEM files instead of their contents. */
export function readClientConfigFile(path: string): ClientConfigFile {
  const config = parseJsonText(readTextFile(path), path)
  if (!isRecord(config)) throw new UsageError(`${path} is not a JSON object`)
  for (const [name, value] of Object.entries(config)) {
    const field = FIELDS.get(name)
    if (field === undefined) {
      throw new UsageError(
        `${path} has an unknown field '${name}'; there are ${[...FIELDS.keys()].join(', ')}`,
      )
    }
    if (!field.isValid(value)) throw new UsageError(`the field '${name}' of ${path} must be ${field.mustBe}`)
  }
  const { tls, ...others } = config as ClientConfigFile
  return tls === undefined ? others : { ...others, tls: mapFiles(tls, file => resolve(dirname(path), file)) }
}

function mapFiles(tls: TlsOptions, map: (file: string) => string): TlsOptions {
  const files = TLS_FILES.filter(name => tls[name] !== undefined)
  return { ...tls, ...Object.fromEntries(files.map(name => [name, map(String(tls[name]))])) }
}
