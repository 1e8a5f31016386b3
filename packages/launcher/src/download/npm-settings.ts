import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parse } from 'ini'
import type { NpmSettings } from './proxy.ts'

/**
 * Reads npm's settings from its variables, and from the files of the project, the user and the machine. `npm config get`
 * cannot do this: it refuses to show a proxy with a password, and a machine may have no npm.
 */
export function readNpmSettings(env: NodeJS.ProcessEnv, folder: string): NpmSettings {
  const home = env['HOME'] ?? env['USERPROFILE'] ?? '/'
  const pathOf = (text: string): string =>
    resolve(
      folder,
      text.replace(/^~(?=[\\/])/, () => home),
    )
  const read = (path: string): NpmSettings => settingsIn(pathOf(path), env)
  let settings = { ...read(join(projectOf(folder), '.npmrc')), ...settingsOfVariables(env) }
  settings = { ...read(settings['userconfig'] ?? '~/.npmrc'), ...settings }
  const prefix = settings['prefix'] ?? env['PREFIX'] ?? dirname(dirname(process.execPath))
  settings = { ...read(settings['globalconfig'] ?? join(prefix, 'etc/npmrc')), ...settings }
  return settings['cafile'] ? { ...settings, cafile: pathOf(settings['cafile']) } : settings
}

function projectOf(start: string): string {
  for (let folder = start; folder !== dirname(folder); folder = dirname(folder))
    if (existsSync(join(folder, 'package.json'))) return folder
  return start
}

function settingsOfVariables(env: NodeJS.ProcessEnv): NpmSettings {
  const entries = Object.entries(env).flatMap(([variable, value]) => {
    const name = /^npm_config_(.+)/i.exec(variable)?.[1]
    return name && value ? [[name.toLowerCase().replaceAll('_', '-'), textOf(value)] as const] : []
  })
  return Object.fromEntries(entries)
}

function settingsIn(path: string, env: NodeJS.ProcessEnv): NpmSettings {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch {
    // npm also ignores a file that it cannot read.
    return {}
  }
  const expand = (value: string): string =>
    value.replace(/\$\{(\w+)\??\}/g, (_, name: string) => env[name] ?? '')
  return Object.fromEntries(Object.entries(parse(text)).map(([name, value]) => [name, expand(textOf(value))]))
}

/** A list becomes lines. `false` and `null` turn a setting off. */
function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join('\n')
  return typeof value === 'string' && value !== 'false' && value !== 'null' ? value : ''
}
