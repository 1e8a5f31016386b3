import { execFileSync } from 'node:child_process'
import { cpSync, existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { readText, root } from '../architecture/repository.ts'
import { NPM } from '../deploy/support/machine.ts'
import type { Project } from './project.ts'

export type Npm = 'npm-10' | 'npm-11' | 'npm-12'

/** A `PATH` with Node.js 26 and this npm. The test needs the tags of both programs. */
export function pathWith(npm: Npm): string {
  const folders = [`${npm}/node_modules/.bin`, 'node-26/bin'].map(path => join(root, '.cache/programs', path))
  const inherited = process.env['PATH']!.split(delimiter).filter(path => !path.endsWith('node_modules/.bin'))
  return [...folders, ...inherited].join(delimiter)
}

/** Runs a script as a user would, without the variables of the surrounding test run. */
export function runWith(npm: Npm, project: Project, script: string): Promise<string[]> {
  const cleared = Object.keys(process.env).filter(name =>
    /^(VITEST|CONCLAVE_|npm_(?!config_(registry|cache|userconfig)$)|(NODE|NODE_ENV|NODE_PATH|TEST|FORCE_COLOR)$)/.test(
      name,
    ),
  )
  const variables = Object.entries({ ...NPM, PATH: pathWith(npm) }).map(pair => pair.join('='))
  return project.run(['env', ...cleared.flatMap(name => ['-u', name]), ...variables, 'sh', '-ec', script])
}

/** The command with which a document installs from a git URL, for a clone in this folder. */
export function gitInstallLine(clone: string, document = 'README.md'): string {
  return /^npm install .*"git\+.*"/m.exec(readText(document))![0].replace('$HOME/conclave', clone)
}

/** Returns a new repository with the files of the working tree. A clone would lack uncommitted changes. */
export async function commitSources(project: Project): Promise<string> {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  for (const path of execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0').slice(0, -1))
    if (existsSync(join(root, path))) cpSync(join(root, path), project.beside(`clone/${path}`))
  return await commitClone(project)
}

/** Turns `project.beside('clone')` into a repository, and returns its path. */
export async function commitClone(project: Project): Promise<string> {
  const clone = project.beside('clone')
  const git = ['git', '-C', clone, '-c', 'user.name=test', '-c', 'user.email=test@example.com']
  await project.run([...git, 'init'])
  await project.run([...git, 'add', '.'])
  await project.run([...git, 'commit', '--quiet', '--no-gpg-sign', '--no-verify', '--message', 'sources'])
  return clone
}
