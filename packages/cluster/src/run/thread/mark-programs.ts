import childProcess, { ChildProcess } from 'node:child_process'
import { syncBuiltinESMExports } from 'node:module'
import { PROGRAM_VARIABLE } from '../../base/tasks/task-abort.ts'
import type { RunningAttempt } from './attempt.ts'

type Options = { readonly env?: NodeJS.ProcessEnv | undefined } | null | undefined

/**
 * Adds a variable to the environment of each program that an attempt starts. The program's own children inherit the
 * variable, so the node can find all of them while the thread is blocked. `markOf` returns its value.
 */
export function markPrograms(
  current: () => RunningAttempt | undefined,
  markOf: (attempt: RunningAttempt) => string,
): void {
  // All asynchronous functions of the module end in this method.
  const prototype = ChildProcess.prototype as unknown as { spawn(options: { envPairs?: string[] }): unknown }
  const { spawn } = prototype
  prototype.spawn = function (this: ChildProcess, options) {
    const attempt = current()
    if (attempt?.isRunning !== true) return spawn.call(this, options)
    const others = (options.envPairs ?? []).filter(pair => !pair.startsWith(`${PROGRAM_VARIABLE}=`))
    const envPairs = [...others, `${PROGRAM_VARIABLE}=${markOf(attempt)}`]
    const programs = (attempt.programs ??= new Set())
    programs.add(this)
    this.once('close', () => programs.delete(this))
    return spawn.call(this, { ...options, envPairs })
  }

  const functions = childProcess as unknown as Record<string, (...args: unknown[]) => unknown>
  for (const name of ['spawnSync', 'execFileSync', 'execSync']) {
    const original = functions[name]!
    functions[name] = (...args) => {
      const attempt = current()
      if (attempt?.isRunning !== true) return original(...args)
      // The list of arguments is optional, and `execSync` has none.
      const at =
        name !== 'execSync' && (Array.isArray(args[1]) || (args.length > 2 && !isOptions(args[1]))) ? 2 : 1
      const options = args[at] as Options
      if (options !== undefined && options !== null && !isOptions(options)) return original(...args)
      args[at] = {
        ...options,
        env: { ...(options?.env ?? process.env), [PROGRAM_VARIABLE]: markOf(attempt) },
      }
      return original(...args)
    }
  }
  syncBuiltinESMExports()
}

function isOptions(value: unknown): boolean {
  return typeof value === 'object' && value !== null
}
