import { setDefaults, type ZooKeeper } from '@conclave/client'
import { isRecord, silentLogger, warnOnce } from '@conclave/core'
import { DEFAULT_OPTIONS, type Call, type DefaultOption } from './default-options.ts'
import { checkedDefaultsVersion, includesDefaultsOf, type DefaultsVersion } from './versions.ts'

/**
 * The option `defaults`, which `connectCluster`, `joinCluster`, `testCluster`, `ZooKeeper.connect`, `startAgent` and
 * `startLocalCluster` take beside their own options.
 */
export interface DefaultsOptions {
  /**
   * Selects the recommended defaults of a release, such as `'0.10'`. They never change, and explicit options win. They also apply to
   * the services of the connection, but not to the code in an agent's replicas. Default: the defaults of 0.9.0.
   */
  readonly defaults?: string | undefined
}

export interface Defaulted<Options> {
  /** The caller's options with the table's values, and without `defaults`. */
  readonly options: Omit<Options, 'defaults'>
  readonly version: DefaultsVersion | undefined
}

/** These calls have always ignored unknown keys, so an old program may pass an object with a `defaults` of its own. */
const LENIENT_CALLS: readonly Call[] = ['startAgent', 'startLocalCluster']

/**
 * Reads the option `defaults` of an entry point. `check` gets the caller's own options, because a supplied value can hide a
 * misspelled option. Throws `UsageError`.
 */
export function applyDefaults<Options extends object>(
  call: Call,
  given: Options,
  check?: (options: object) => void,
): Defaulted<Options> {
  if (!isRecord(given) || !Object.keys(given).includes('defaults'))
    return { options: given, version: undefined }
  const { defaults, ...options } = given as Options & { readonly defaults?: unknown }
  if (LENIENT_CALLS.includes(call) && !resemblesVersion(defaults)) {
    if (typeof defaults === 'string')
      warnOnce(`${call} ignores defaults: '${defaults}', which is no version such as '0.10'`, silentLogger)
    return { options: given, version: undefined }
  }
  const version = checkedDefaultsVersion(defaults)
  check?.(options)
  return { options: withValues(rowsOf(version, call), options), version }
}

/** Makes the later calls on this connection use the version's defaults. */
export function passDefaultsOn(zk: ZooKeeper, version: DefaultsVersion | undefined): void {
  if (version !== undefined) setDefaults(zk, (call, options) => withValues(rowsOf(version, call), options))
}

function resemblesVersion(value: unknown): boolean {
  return (typeof value === 'string' || typeof value === 'number') && /^v?\d+\.\d/.test(String(value))
}

function rowsOf(version: DefaultsVersion | undefined, call: string): readonly DefaultOption[] {
  return DEFAULT_OPTIONS.filter(
    ({ since, calls }) => includesDefaultsOf(version, since) && calls.includes(call as Call),
  )
}

/** Invalid options stay as they are, so that the call reports them. */
function withValues<Options>(rows: readonly DefaultOption[], given: Options): Options {
  if (!isRecord(given)) return given
  return rows
    .filter(({ condition }) => condition?.holds(given) ?? true)
    .reduce<unknown>((options, row) => withValue(options, row.option.split('.'), row.value), given) as Options
}

function withValue(options: unknown, [name, ...inner]: readonly string[], value: unknown): unknown {
  if (name === undefined) return options === undefined ? value : options
  if (!isRecord(options)) return options
  const filled = withValue(options[name], inner, value)
  return filled === options[name] ? options : { ...membersOf(options), [name]: filled }
}

/** Includes getters and inherited values, such as the `signal` of an `AbortController` that serves as the options. */
function membersOf(options: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const members = { ...options }
  let parent = Object.getPrototypeOf(options) as object | null
  for (
    ;
    parent !== null && Object.getPrototypeOf(parent) !== null;
    parent = Object.getPrototypeOf(parent) as object
  )
    for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(parent)))
      if (typeof property.value !== 'function') members[name] = options[name]
  return members
}
