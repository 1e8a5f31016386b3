import { describeThrown } from '../../base/tasks/task-error.ts'
import { isTaskNamed, taskModuleName, type TaskContext } from '../../base/tasks/task.ts'
import { UnrecoverableError } from '../../base/tasks/unrecoverable-error.ts'
import { CodeRecorder } from '../code/code-recorder.ts'
import { CodeReplay, isOutdated } from '../code/code-replay.ts'
import { isTypeScriptLoader } from '../preloads.ts'
import type { ThreadData, ThreadMessage } from '../thread-messages.ts'

export type AnyTask = (input: unknown, context: TaskContext) => unknown

type Exports = Readonly<Record<string, unknown>>

interface ExportedTask {
  readonly run: AnyTask
  /** What the function gets as `this`. */
  readonly owner: unknown
}

/** The functions of a thread's task modules. */
export class LoadedTasks {
  /** Two modules may have the same name, so even a full name can occur twice. */
  readonly #tasks: (ExportedTask & { readonly name: string })[] = []
  /** By the name that was asked for. */
  readonly #found = new Map<string, AnyTask>()

  /** Imports the modules. Returns the message for the node. */
  async load({ imports, modules, code, record }: ThreadData): Promise<ThreadMessage> {
    let module = modules[0]!
    const replay = code && record && isOutdated(code, record) ? new CodeReplay(record) : undefined
    const recorder = code === undefined ? await CodeRecorder.open() : undefined
    try {
      for (module of imports) {
        if (isTypeScriptLoader(module)) {
          // The record has the compiled text, so only a task's later imports need the loader.
          await import(module).catch((error: unknown) => replay ?? Promise.reject(error))
        } else {
          await (replay ?? recorder)?.attach()
          await import(module)
        }
      }
      await (replay ?? recorder)?.attach()
      recorder?.beginTaskCode()
      for (module of modules) {
        for (const [name, task] of functionsOf(await import(module)))
          this.#tasks.push({ ...task, name: `${taskModuleName(new URL(module))}#${name}` })
      }
      const tasks = namesOf(this.#tasks)
      replay?.verify(code!, tasks)
      const recorded = await recorder?.close(modules, tasks)
      return { type: 'loaded', tasks, code: undefined, ...recorded }
    } catch (error) {
      return { type: 'unloadable', module, error: describeThrown(replay?.explain(error) ?? error) }
    }
  }

  /** Returns the full name of an exported function. */
  nameOf(run: unknown): string | undefined {
    return this.#tasks.find(task => task.run === run)?.name
  }

  /** Throws unless the name means exactly one task. */
  find(name: string): AnyTask & { readonly unbound?: AnyTask } {
    const known = this.#found.get(name)
    if (known !== undefined) return known
    const found = this.#tasks.filter(task => isTaskNamed(task.name, name))
    const [first] = found
    if (first === undefined)
      throw new Error(`this node has no task '${name}'; it has ${namesOf(this.#tasks).join(', ')}`)
    // A module may export a function of another task module again.
    if (found.some(({ run }) => run !== first.run)) {
      const names = namesOf(found)
      const cure =
        names.length > 1 ? `write ${names.join(' or ')}` : 'two modules have this name, so rename one'
      throw new UnrecoverableError(`'${name}' is ambiguous: ${cure}`)
    }
    const task = Object.assign(first.run.bind(first.owner), { unbound: first.run })
    this.#found.set(name, task)
    return task
  }
}

function namesOf(tasks: readonly { readonly name: string }[]): string[] {
  return [...new Set(tasks.map(({ name }) => name))]
}

/**
 * Returns the functions that a module exports, by name. Node.js finds only some named exports of a CommonJS module. The
 * default export has all of them.
 */
function functionsOf(namespace: Exports): Map<string, ExportedTask> {
  const functions = new Map<string, ExportedTask>()
  const exports = namespace['default'] as Exports | undefined
  // TypeScript and Babel compile `export default` to `exports.default`.
  for (const owner of [exports?.['default'], exports, namespace]) {
    if (Object(owner) !== owner) continue
    for (const [name, value] of Object.entries(owner as Exports)) {
      const isNew = typeof value === 'function' && functions.get(name)?.run !== value
      if (isNew && name !== 'module.exports') functions.set(name, { run: value as AnyTask, owner })
    }
  }
  return functions
}
