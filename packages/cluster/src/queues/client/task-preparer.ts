import { messageOf, UsageError } from '@conclave/core'
import { describeIssue, type SchemaResult, type StandardSchemaV1 } from '@conclave/recipes'
import { checkTaskOptions, kindOf, placingOf, type AllTaskOptions } from '../../base/tasks/queue-options.ts'
import type { TaskKind, TaskPlacing } from '../../base/tasks/step-request.ts'
import { encodeValue, type ValueEncoding } from '../../base/tasks/value-encoding.ts'
import { InvalidInputError } from '../model/errors.ts'
import { kindIdOf } from '../model/kind-id.ts'
import { warnOfLateStart, type WarningPorts } from './late-start.ts'
import type { QueueOptions } from './queue.ts'

/** A program may use a new priority for each task, so the cache needs a limit. */
const MAX_CACHED_KINDS = 1_000

export interface PreparedTask {
  readonly kind: TaskKind
  readonly placing: TaskPlacing | undefined
  readonly line: string
}

export function withTrace(task: PreparedTask, trace: string | undefined): PreparedTask {
  return trace === undefined ? task : { ...task, placing: { ...task.placing, trace } }
}

/** Checks and encodes the tasks for one queue. */
export class TaskPreparer {
  readonly #queue: string
  readonly #options: QueueOptions
  readonly #ports: WarningPorts
  /** Equal kinds are one object, so that a frame names them once. */
  readonly #kinds = new Map<string, TaskKind>()

  constructor(queue: string, options: QueueOptions, ports: WarningPorts) {
    const { defaults, schemas = {} } = options
    if (defaults !== undefined) checkDefaults(defaults)
    checkSchemas(schemas)
    this.#queue = queue
    this.#ports = ports
    this.#options = options
  }

  /** Returns a promise only if the schema does, so adds keep their order. The caller checks the options. */
  prepare(
    task: string,
    input: unknown,
    given: AllTaskOptions & { readonly id?: string | undefined },
    encoding: ValueEncoding | undefined,
  ): PreparedTask | Promise<PreparedTask> {
    const options = this.#withDefaults(given)
    const kind = this.#kindOf(task, options)
    const encode = (value: unknown): PreparedTask => {
      const line = encodeValue(value, 'input', encoding ?? options.encoding)
      const placing = placingOf(options)
      if (placing !== undefined) warnOfLateStart(this.#ports, kind, placing)
      return {
        kind,
        placing: given.id === undefined ? placing : Object.assign(placing ?? {}, { ownId: given.id }),
        line,
      }
    }
    const { schemas } = this.#options
    const schema = schemas === undefined ? null : schemaOf(schemas, task)
    if (schema === null) return encode(input)
    const accept = (result: SchemaResult<unknown>): PreparedTask => {
      if (result.issues === undefined) return encode(result.value)
      throw new InvalidInputError(task, result.issues.map(describeIssue).join('; '), result.issues)
    }
    const fail = (error: unknown): never => {
      throw new InvalidInputError(task, `the schema failed: ${messageOf(error)}`, error)
    }
    let result
    try {
      result = schema['~standard'].validate(input)
    } catch (error) {
      return fail(error)
    }
    // Under Jest, the promise of a schema belongs to another realm.
    return 'then' in result ? Promise.resolve(result).then(accept, fail) : accept(result)
  }

  #withDefaults(given: AllTaskOptions): AllTaskOptions {
    const { defaults } = this.#options
    if (defaults === undefined) return given
    const own = Object.entries(given).filter(([, value]) => value !== undefined)
    return { ...defaults, ...(given.delayMs !== undefined && { at: undefined }), ...Object.fromEntries(own) }
  }

  #kindOf(task: string, options: AllTaskOptions): TaskKind {
    const { attempts, priority, timeoutMs, needs, backoff } = options
    const isPlain = (attempts ?? priority ?? timeoutMs ?? needs ?? backoff) === undefined
    const key = isPlain ? task : `${backoff?.jitter} ${kindIdOf(kindOf(this.#queue, task, options))}`
    let kind = this.#kinds.get(key)
    if (kind === undefined || kind.task !== task) {
      if (this.#kinds.size === MAX_CACHED_KINDS) this.#kinds.clear()
      this.#kinds.set(key, (kind = kindOf(this.#queue, task, options)))
    }
    return kind
  }
}

/** Throws for a task without an entry. A producer has no other way to notice a misspelt name in `schemas`. */
function schemaOf(schemas: NonNullable<QueueOptions['schemas']>, task: string): StandardSchemaV1 | null {
  const name = [task, task.slice(task.indexOf('#') + 1)].find(each => Object.hasOwn(schemas, each))
  if (name !== undefined) return schemas[name]!
  const named = Object.keys(schemas).join(', ') || 'no task'
  throw new UsageError(
    `schemas names ${named}, but not '${task}'; give this task a schema, or null for any input`,
  )
}

function checkDefaults(defaults: AllTaskOptions): void {
  const { dedupMs, ...others } = defaults
  checkTaskOptions('defaults', others)
  // Each add brings its own `dedupKey`.
  checkTaskOptions('defaults', { dedupMs, dedupKey: 'any' })
}

function checkSchemas(schemas: NonNullable<QueueOptions['schemas']>): void {
  if ('~standard' in schemas)
    throw new UsageError('schemas must name the task of each schema, as in { deliver: schema }')
  for (const [task, schema] of Object.entries(schemas))
    if (schema !== null && typeof schema?.['~standard']?.validate !== 'function')
      throw new UsageError(`the schema of '${task}' is no Standard Schema`)
}
