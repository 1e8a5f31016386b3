import { messageOf } from '@conclave/core'
import { describeIssue, type SchemaResult, type StandardSchemaV1 } from '../config/standard-schema.ts'
import { topicError } from './topic-error.ts'

/** Throws `ConclaveError` for a value that `JSON.stringify` would refuse, or silently empty. */
export function encodeMessage(topic: string, message: unknown): string {
  try {
    const json = JSON.stringify(message, refuseLoss) as string | undefined
    if (json === undefined) throw new TypeError('it is undefined')
    return json
  } catch (error) {
    throw topicError(topic, 'invalid', `the message is not JSON: ${messageOf(error).split('\n')[0]}`)
  }
}

function refuseLoss(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value))
    return value
  if (value === undefined && !Array.isArray(this)) return value
  // Look at the original of a `Buffer`, because its `toJSON` has already turned it into a plain object.
  const type = Object.prototype.toString
    .call(ArrayBuffer.isView(this[key]) ? this[key] : value)
    .slice('[object '.length, -1)
  if (type === 'Object' || type === 'Array') return value
  throw new TypeError(
    `${key === '' ? 'it' : `'${key}'`} ${typeof value === 'number' ? `is ${value}` : `has the type ${type}`}`,
  )
}

/** Returns the schema's output, or a promise of it if the schema is async. Throws `ConclaveError`. */
export function parseMessage(topic: string, schema: StandardSchemaV1, json: unknown): unknown {
  const outputOf = (result: SchemaResult<unknown>): unknown => {
    if (result.issues === undefined) return result.value
    throw topicError(
      topic,
      'invalid',
      `the message is invalid: ${result.issues.map(describeIssue).join('; ')}`,
    )
  }
  const result = schema['~standard'].validate(json)
  // Under Jest, the promise of a schema belongs to another realm.
  return 'then' in result ? Promise.resolve(result).then(outputOf) : outputOf(result)
}
