// Turns `script`, `interpreter` and their arguments into a command, as pm2 would run them.

import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs'
import { delimiter, extname, join, resolve } from 'node:path'
import { expandHome } from '@conclave/core'
import type { Fields } from './app-fields.ts'

const INTERPRETERS: Readonly<Record<string, readonly string[]>> = {
  '.js': ['node'],
  '.cjs': ['node'],
  '.mjs': ['node'],
  '.py': ['python', 'python3'],
  '.sh': ['bash', 'sh'],
  '.rb': ['ruby'],
  '.php': ['php'],
  '.pl': ['perl'],
  '.ts': ['bun', 'node'],
  '.tsx': ['bun'],
}
/** A package manager's command, or the script behind that command. A file such as `npm-stats.js` is an ordinary app. */
const LAUNCHER =
  /[\\/]((npm|npx|yarn|yarnpkg|pnpm|pnpx)(\.(cmd|exe|ps1))?|(bin|corepack[\\/]dist)[\\/](npm|npx|yarn|pnpm)(-cli)?\.c?js|releases[\\/]yarn-[^\\/]+)$/i
const IS_WINDOWS = process.platform === 'win32'

export interface AppCommand {
  readonly words: readonly string[]
  /** Node.js or Bun runs it, so it can have an IPC channel, and pm2 would allow cluster mode. */
  readonly isJavaScript: boolean
  /** The script is a launcher such as npm, whose child has no channel. */
  readonly isLauncher: boolean
  /** Why it cannot start now. */
  readonly obstacle: string | undefined
}

export interface AppPlace {
  /** The real path of the app's working folder. */
  readonly cwd: string
  readonly searchPath: string
  /** Returns a path through the links by which the user knows it. */
  readonly nameOf: (path: string) => string
}

export function commandOf(fields: Fields, script: string, { cwd, searchPath, nameOf }: AppPlace): AppCommand {
  const args = fields.words('args')
  const interpreterArgs = fields.words('node_args', 'interpreter_args', 'interpreterArgs')
  const given = fields.text('exec_interpreter', 'interpreter')
  if (given?.includes('node@'))
    throw fields.error('interpreter cannot choose a version; give the path of that Node.js')
  const find = (name: string): string | undefined => findProgram(name, cwd, searchPath)
  const local = resolve(cwd, expandHome(script))
  const isLocal = existsSync(local)
  if (script === 'serve')
    throw fields.error("script 'serve' is pm2's own file server; name a program that serves the files")
  if (/\s/.test(script) && !isLocal) {
    // pm2 gives such a script to a shell, and drops `args`.
    const words = IS_WINDOWS
      ? ['cmd', '/d', '/c', script]
      : [find('bash') === undefined ? 'sh' : 'bash', '-c', script]
    return { words, isJavaScript: false, isLauncher: true, obstacle: undefined }
  }
  const path = isLocal ? local : (find(script) ?? local)
  const candidates = given === undefined ? interpretersOf(path) : given === 'none' ? [] : [expandHome(given)]
  const name = candidates.find(each => each === 'node' || find(each) !== undefined) ?? candidates[0]
  const interpreter =
    name === 'node' && find(name) === undefined
      ? process.execPath
      : name !== undefined && /[\\/]/.test(name)
        ? nameOf(resolve(cwd, name))
        : name
  const lacksInterpreter = name !== undefined && name !== 'node' && find(name) === undefined
  if (
    /\.tsx?$/i.test(path) &&
    name === 'node' &&
    interpreterArgs.length === 0 &&
    !Reflect.get(process.features, 'typescript')
  )
    fields.warn(
      "pm2 loads TypeScript by itself; this Node.js may need node_args: '--import tsx' or '-r ts-node/register'",
    )
  if (given !== undefined && given !== 'node' && String(fields.peek('exec_mode')).startsWith('cluster'))
    fields.warn('its interpreter runs the script, although pm2 uses its own Node.js in cluster mode')
  return {
    words: [...(interpreter === undefined ? [] : [interpreter, ...interpreterArgs]), nameOf(path), ...args],
    isJavaScript: /(node|nodejs|bun)(\.exe)?$/i.test(name ?? ''),
    isLauncher: LAUNCHER.test(path),
    obstacle: !existsSync(cwd)
      ? `its cwd ${cwd} does not exist`
      : !existsSync(path)
        ? `its script ${path} does not exist`
        : lacksInterpreter
          ? `its interpreter ${name} is not installed`
          : undefined,
  }
}

/** Returns no interpreter for a file that the system can run by itself. */
function interpretersOf(path: string): readonly string[] {
  const byExtension = INTERPRETERS[extname(path).toLowerCase()]
  if (byExtension !== undefined) return byExtension
  if (/\.(exe|com|cmd|bat)$/i.test(path)) return []
  const head = headOf(path)
  return head.includes('\0') || (head.startsWith('#!') && !/^.*\bnode\b/.test(head)) ? [] : ['node']
}

function headOf(path: string): string {
  try {
    const [file, buffer] = [openSync(path, 'r'), Buffer.alloc(512)]
    try {
      return buffer.toString('latin1', 0, readSync(file, buffer))
    } finally {
      closeSync(file)
    }
  } catch {
    // Node.js will say what is wrong, or run the folder's main file.
    return ''
  }
}

function findProgram(name: string, cwd: string, searchPath: string): string | undefined {
  const paths = /[\\/]/.test(name)
    ? [resolve(cwd, name)]
    : searchPath.split(delimiter).map(folder => resolve(cwd, join(folder, name)))
  const extensions = IS_WINDOWS && extname(name) === '' ? ['.exe', '.com', '.cmd', '.bat'] : ['']
  return paths.flatMap(path => extensions.map(extension => path + extension)).find(isFile)
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    return false
  }
}
