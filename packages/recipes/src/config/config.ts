import { isDeepStrictEqual } from 'node:util'
import { BadVersionError, type ZooKeeper } from '@conclave/client'
import { checkOptions, orAborted, UsageError, type OptionNames } from '@conclave/core'
import { pathProblem } from '@conclave/protocol'
import { limitedCall, type WaitOptions } from '../wait.ts'
import { ConfigHistory } from './config-history.ts'
import { readState } from './config-state.ts'
import { editedText, updatedText } from './config-update.ts'
import { notJson, throughJson, validate } from './config-value.ts'
import type { ConfigVersion, StoredVersion } from './config-version.ts'
import { ConfigWatch, type ConfigWatchOptions } from './config-watch.ts'
import { ConfigWriter } from './config-writer.ts'
import { isSameJson } from './json-members.ts'
import { readAgain } from './read-again.ts'
import type { StandardSchemaV1 } from './standard-schema.ts'

export interface ConfigOptions<T, Input = T> {
  /** Validates each value, when it is read and before it is stored. Default: every JSON value is valid. */
  readonly schema?: StandardSchemaV1<Input, T> | undefined
  /** The author that the history records for new values. Default: the name from `actingAs`, or else as in `ann@host-1`. */
  readonly author?: string | undefined
}

export interface ConfigWriteOptions extends WaitOptions {
  /**
   * Write only if the present value has this version, or with `null`, if there is none. Otherwise reject with `BadVersionError`.
   * Default: replace any version.
   */
  readonly expectedVersion?: bigint | null | undefined
}

/** Relative names are below this znode. */
export const CONFIG_ROOT = '/config'

const OPTIONS: OptionNames<ConfigOptions<unknown>> = { schema: true, author: true }
const WRITE_OPTIONS: OptionNames<ConfigWriteOptions> = {
  expectedVersion: true,
  signal: true,
  timeoutMs: true,
}

/** Like `update`, but `change` gets the stored JSON, so it can also pin a default or correct an invalid field. @internal */
export let updateConfigInput: (
  config: Config,
  change: (json: unknown) => unknown,
  options: ConfigWriteOptions,
) => Promise<ConfigVersion>

/**
 * A JSON value that programs share, usually an object with some settings that change together.
 *
 * Guarantees: a writer stores only values that match its schema. A write replaces exactly the version that the writer has
 * seen, so no change is lost. The history contains every value that a `Config` has stored, up to 100 versions or 4 MB.
 *
 * Suspended: reads and writes wait for the next connection. If the reply to a write is lost, the writer looks for its write
 * before it repeats it. `watch` keeps the last valid value.
 *
 * Session lost: nothing ends. A watch that rejects the stored version records that again in the next session.
 *
 * Znodes: `/config/<name>` contains the plain JSON value, so every ZooKeeper client can read and write it.
 * `/config-history/config/<name>` contains the author of the last write, and has one child for each version.
 * `/config-rejections` has an ephemeral record for each watch that rejects the stored version.
 *
 * @example
 * const limits = new Config<{ maxUsers: number }>(zk, 'app/limits')
 * await limits.set({ maxUsers: 100 })
 */
export class Config<T = unknown, Input = T> {
  /** The znode of the value. */
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #schema: StandardSchemaV1<unknown, T> | undefined
  readonly #history: ConfigHistory
  readonly #writer: ConfigWriter

  /** `name` is relative to `/config`, as in `app/limits`. An absolute path names any other znode. */
  constructor(zk: ZooKeeper, name: string, options: ConfigOptions<T, Input> = {}) {
    checkOptions('Config', options, OPTIONS)
    const { schema, author } = options
    this.path = name.startsWith('/') ? name : `${CONFIG_ROOT}/${name}`
    const problem = pathProblem(this.path)
    if (problem !== undefined || this.path === '/') {
      throw new UsageError(`'${this.path}' cannot name a configuration: ${problem ?? 'it is the root'}`)
    }
    this.#zk = zk
    this.#schema = schema as StandardSchemaV1<unknown, T> | undefined
    this.#history = new ConfigHistory(zk, this.path)
    this.#writer = new ConfigWriter(zk, this.path, this.#history, author)
  }

  /** The present version, or `null` if there is none. Rejects with `InvalidConfigError` if it does not match the schema. */
  get(options: WaitOptions = {}): Promise<ConfigVersion<T> | null> {
    return this.#limited('get', options, async signal => {
      const { current } = await readAgain(this.#zk, signal, () => readState(this.#zk, this.path, { signal }))
      return current && this.#validate(current)
    })
  }

  /**
   * Replaces the whole value. Rejects with `InvalidConfigError` if the value does not match the schema. Changes nothing if the
   * same value is stored already.
   */
  async set(value: Input, options: ConfigWriteOptions = {}): Promise<ConfigVersion<T>> {
    const json = await this.#toJson(value)
    return this.#replace('set', options, current => {
      if (current?.text === undefined) return JSON.stringify(json)
      if (isDeepStrictEqual(json, current.value)) return current.text
      // A writer that names a version has edited that version.
      return options.expectedVersion === undefined ? JSON.stringify(json) : editedText(current.text, json)
    })
  }

  /**
   * Replaces the value by the result of `change`, which gets the present value, or `null` if there is none. Calls
   * `change` again after a concurrent write. Whatever `change` does not touch keeps its stored text. If that is
   * impossible, rejects with `InvalidConfigError`. A changed field is stored as `change` returns it, as input of the schema.
   * If the schema converts a changed number, further calls of `change` check that its result is in the stored unit.
   */
  update(
    change: (value: T | null) => Input | Promise<Input>,
    options: ConfigWriteOptions = {},
  ): Promise<ConfigVersion<T>> {
    return this.#replace('update', options, async current => {
      if (current === null) return JSON.stringify(await this.#toJson(await change(null)))
      if (current.text === undefined) throw notJson(this.path)
      return updatedText(this.path, this.#schema, current.text, change)
    })
  }

  static {
    updateConfigInput = (config, change, options) => config.#updateInput(change, options)
  }

  #updateInput(change: (json: unknown) => unknown, options: ConfigWriteOptions): Promise<ConfigVersion<T>> {
    return this.#replace('update', options, async current => {
      if (current === null) return JSON.stringify(await this.#toJson(change(null)))
      if (current.text === undefined) throw notJson(this.path)
      const text = await updatedText(this.path, undefined, current.text, change)
      const stored = current.text
      // A field of an object that only a default provides can need the other fields of that default.
      return validate(this.path, this.#schema, JSON.parse(text)).then(
        () => text,
        () => updatedText(this.path, this.#schema, stored, change),
      )
    })
  }

  /**
   * Stores an old value again, as a new version. Default: the last value that differs from the present one. Rejects with
   * `InvalidConfigError` if the old value does not match the schema any more.
   */
  rollback(version?: bigint, options: ConfigWriteOptions = {}): Promise<ConfigVersion<T>> {
    return this.#replace('rollback', options, async (current, signal) => {
      const kept = await readAgain(this.#zk, signal, () => this.#history.list({ signal }))
      const old = kept.find(({ text, version: keptVersion }) =>
        version === undefined
          ? text !== undefined && !isSameJson(text, current?.text)
          : keptVersion === version,
      )
      if (old?.text !== undefined) {
        await this.#validate(old)
        return old.text
      }
      const what = version === undefined ? 'other value' : `value of version 0x${version.toString(16)}`
      throw new UsageError(`the history of ${this.path} has no ${what}`)
    })
  }

  /** Deletes the value. The history stays, so `rollback` can restore it. */
  async delete(options: WaitOptions = {}): Promise<void> {
    await this.#limited('delete', options, signal =>
      this.#writer.change(current => Promise.resolve(current === null ? undefined : null), signal),
    )
  }

  /**
   * All known versions, newest first. They are not validated. The `value` is `undefined` where the configuration was deleted.
   */
  history(options: WaitOptions = {}): Promise<ConfigVersion[]> {
    return this.#limited('history', options, async signal => {
      const [{ current }, kept] = await readAgain(this.#zk, signal, () =>
        Promise.all([readState(this.#zk, this.path, { signal }), this.#history.list({ signal })]),
      )
      // The history does not contain the present version yet if another program has stored it.
      const isMissing = current?.value !== undefined && kept.every(({ version }) => version < current.version)
      return [...(isMissing ? [current] : []), ...kept].map(stored => toVersion(stored, stored.value))
    })
  }

  /** Follows the value. Resolves when it is known. */
  async watch(options: ConfigWatchOptions = {}): Promise<ConfigWatch<T>> {
    const watch = new ConfigWatch<T>(this.#zk, this.path, stored => this.#validate(stored))
    await watch.start(options)
    return watch
  }

  async #replace(
    operation: string,
    options: ConfigWriteOptions,
    decide: (current: StoredVersion | null, signal: AbortSignal) => string | Promise<string>,
  ): Promise<ConfigVersion<T>> {
    checkOptions(`${operation} ${this.path}`, options, WRITE_OPTIONS)
    const { expectedVersion, ...limits } = options
    const stored = await this.#limited(operation, limits, signal =>
      this.#writer.change(async current => {
        if (expectedVersion !== undefined && expectedVersion !== (current?.version ?? null)) {
          throw new BadVersionError({ operation, path: this.path })
        }
        const text = await orAborted(Promise.resolve(decide(current, signal)), signal)
        return text.trim() === current?.text?.trim()
          ? undefined
          : { value: JSON.parse(text) as unknown, text }
      }, signal),
    )
    return this.#validate(stored!)
  }

  #limited<R>(
    operation: string,
    options: WaitOptions,
    work: (signal: AbortSignal) => Promise<R>,
  ): Promise<R> {
    return limitedCall(this.#zk, `${operation} ${this.path}`, options, work)
  }

  /** Returns the value as readers will parse it. */
  async #toJson(value: unknown): Promise<unknown> {
    const json = throughJson(this.path, value)
    await validate(this.path, this.#schema, json)
    return json
  }

  async #validate(stored: ConfigVersion): Promise<ConfigVersion<T>> {
    return toVersion(stored, await validate(this.path, this.#schema, stored.value))
  }
}

function toVersion<T>({ version, author, timeMs }: ConfigVersion, value: T): ConfigVersion<T> {
  return { value, version, author, timeMs }
}
