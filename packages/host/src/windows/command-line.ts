// How Windows finds a program, and how the arguments of a batch file stay text.

import { win32 } from 'node:path'
import { UsageError } from '@conclave/core'

/** Windows starts only these by itself. Other endings in `PATHEXT`, such as `.js`, would open in another program. */
const ENDINGS = ['.com', '.exe', '.bat', '.cmd']
const BATCH_FILE = /\.(bat|cmd)$/i

export interface SearchContext {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
  readonly isFile: (path: string) => boolean
}

export interface Launch {
  readonly file: string
  readonly args: readonly string[]
  /** Whether the arguments are quoted already. */
  readonly isVerbatim: boolean
}

/** Returns the path of a program. Like `spawn` of Node.js, it tries the working folder before `PATH`. */
export function findProgram(command: string, { cwd, env, isFile }: SearchContext): string | undefined {
  const path = variable(env, 'PATH') ?? ''
  const folders = /[\\/:]/.test(command) ? [''] : ['', ...path.replaceAll('"', '').split(';')]
  const search = (endings: readonly string[]): string | undefined =>
    folders.flatMap(folder => endings.map(end => win32.resolve(cwd, folder, command + end))).find(isFile)
  // Beside each batch file, npm installs a shell script with the bare name, which Windows cannot start.
  return search(isStartable(command) ? ['', ...ENDINGS] : ENDINGS) ?? search([''])
}

/** Says why a result of `findProgram` would not start: with the code of the system, or else with a sentence. */
export function problemOfLaunch(file: string | undefined, args: readonly string[]): string | undefined {
  if (file === undefined) return 'ENOENT'
  if (!isStartable(file))
    return `Windows starts only ${ENDINGS.join(', ')} files: put a program such as node before it`
  return problemOfBatch(file, args)
}

function isStartable(file: string): boolean {
  return ENDINGS.includes(win32.extname(file).toLowerCase())
}

function problemOfBatch(file: string, args: readonly string[]): string | undefined {
  // Quotes do not protect these characters, and each `call` in the file would expand a variable again.
  if (!BATCH_FILE.test(file) || ![file, ...args].some(arg => /[%\r\n]/.test(arg))) return undefined
  return `Windows cannot pass a % or a line break to the batch file ${file}: start its program directly, or use a variable`
}

/** A batch file, such as `npm.cmd`, needs `cmd.exe`. Throws `UsageError` for an argument that `cmd.exe` would change. */
export function launchOf(file: string, args: readonly string[], env: NodeJS.ProcessEnv): Launch {
  if (!BATCH_FILE.test(file)) return { file, args, isVerbatim: false }
  const problem = problemOfBatch(file, args)
  if (problem !== undefined) throw new UsageError(problem)
  const shell = win32.join(variable(env, 'SYSTEMROOT') ?? 'C:\\Windows', 'System32', 'cmd.exe')
  const line = [file, ...args].map(quoteForBatch).join(' ')
  // No start-up commands, and no expansion of `!name!`.
  return { file: shell, args: ['/d', '/v:off', '/s', '/c', `"${line}"`], isVerbatim: true }
}

function quoteForBatch(text: string): string {
  // Batch files compare plain words without quotes, as in `if %1==start`.
  if (/^[\w#$*+./:?@\\-]+$/.test(text) && !text.endsWith('\\')) return text
  return `"${text.replace(/(\\*)("|$)/g, '$1$1$2$2')}"`
}

/** Windows ignores the case of names, but a copy of `process.env` is a plain object. */
function variable(env: NodeJS.ProcessEnv, name: string): string | undefined {
  return Object.entries(env).findLast(([key]) => key.toUpperCase() === name)?.[1]
}
