import { createHash } from 'node:crypto'
import { existsSync, readFileSync, realpathSync, symlinkSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { userDataFolder, warnOnce } from '@conclave/core'

/**
 * The default data folder of a project's embedded server. It is below the user's data directory (`XDG_DATA_HOME`, by
 * default `~/.local/share`). The project is the nearest folder, from `from` upward, with a `package.json`, or `from`
 * itself. Each spelling of the project's path gives the same folder.
 */
export function defaultDataFolder(
  from: string = process.cwd(),
  env: NodeJS.ProcessEnv = process.env,
): string {
  const folderOf = (project: string): string => {
    const hash = createHash('sha256').update(project).digest('hex').slice(0, 8)
    return join(userDataFolder(env), `${projectName(project)}-${hash}`)
  }
  const project = projectFolder(trueName(from))
  const own = folderOf(project)
  // Releases up to 0.5.0 named the folder after the spelling that a process had. Editors on Windows write `c:`.
  const spellings = [project.replace(/^[A-Z]:/, drive => drive.toLowerCase()), projectFolder(resolve(from))]
  const earlier = spellings.map(folderOf).find(folder => folder !== own && existsSync(folder))
  if (earlier === undefined) return own
  if (!existsSync(own)) return link(own, earlier)
  if (trueName(own) !== trueName(earlier))
    warnOnce(
      `this project has a second data folder, which it no longer uses: connect to embedded:${earlier} to read it, or delete it`,
    )
  return own
}

/** The same for each spelling, letter case and link that leads to a folder. */
function trueName(folder: string): string {
  try {
    return realpathSync.native(folder).replace(/^[a-z]:/, drive => drive.toUpperCase())
  } catch {
    // The folder does not exist, or its file system knows no true names.
    return resolve(folder)
  }
}

/** Leads the processes with other spellings to the folder, too. Returns the folder. */
function link(name: string, folder: string): string {
  try {
    symlinkSync(folder, name, 'junction')
  } catch {
    // Another process was faster, or the file system has no links.
  }
  return folder
}

function projectFolder(from: string): string {
  for (let folder = from; ; folder = dirname(folder)) {
    if (existsSync(join(folder, 'package.json'))) return folder
    if (folder === dirname(folder)) return from
  }
}

/** The name in `package.json`, or the name of the folder, made safe for a file name. */
function projectName(project: string): string {
  let name: unknown
  try {
    name = (JSON.parse(readFileSync(join(project, 'package.json'), 'utf8')) as { name?: unknown }).name
  } catch {
    // There is no valid package.json, so use the name of the folder.
  }
  const readable = typeof name === 'string' && name !== '' ? name : basename(project)
  return readable.replace(/[^A-Za-z0-9._-]+/g, '-').replace(/^[.-]+/, '') || 'project'
}
