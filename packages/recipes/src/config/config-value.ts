import { messageOf } from '@conclave/core'
import { copyOf } from '../lend.ts'
import { InvalidConfigError } from './config-errors.ts'
import type { SchemaResult, StandardSchemaV1 } from './standard-schema.ts'

/** Returns the value as every reader will parse it from JSON. Throws `InvalidConfigError` if JSON cannot represent it. */
export function throughJson(path: string, value: unknown): unknown {
  let json: string | undefined
  try {
    json = JSON.stringify(value)
  } catch (cause) {
    throw new InvalidConfigError(path, [{ message: messageOf(cause) }], cause)
  }
  if (json === undefined) throw new InvalidConfigError(path, [{ message: `JSON has no ${typeof value}` }])
  return JSON.parse(json)
}

/** Validates a value that was parsed from JSON. `undefined` means that the data were not JSON. */
export async function validate<T>(
  path: string,
  schema: StandardSchemaV1<unknown, T> | undefined,
  value: unknown,
): Promise<T> {
  if (value === undefined) throw notJson(path)
  if (schema === undefined) return copyOf(value) as T
  let result: SchemaResult<T>
  try {
    // A schema may modify its input, or pass parts of it to the user.
    result = await schema['~standard'].validate(copyOf(value))
  } catch (cause) {
    throw new InvalidConfigError(path, [{ message: `the schema failed: ${messageOf(cause)}` }], cause)
  }
  if (result.issues !== undefined) throw new InvalidConfigError(path, result.issues)
  return result.value
}

export function notJson(path: string): InvalidConfigError {
  return new InvalidConfigError(path, [{ message: 'the data are not JSON' }])
}
