// Without a Docker daemon, these tests follow the Dockerfile in a folder.

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { CONCLAVE } from '../cluster/support/hosts.ts'
import { Project } from '../install/project.ts'
import { blockOf, shell } from './support/guides.ts'

const { version } = JSON.parse(readText('package.json'))

/** Docker matches a pattern against the whole path from the project's folder. */
const IGNORED = readText('deploy/.dockerignore')
  .match(/^[^#\n].*/gm)!
  .map(line =>
    line.replaceAll(/\*\*\/|[*.]/g, part => ({ '**/': '(.*/)?', '*': '[^/]*', '.': '\\.' })[part]!),
  )
  .map(source => new RegExp(`^${source}$`))

function contextOf(project: Project): string {
  const filter = (path: string): boolean =>
    !IGNORED.some(pattern => pattern.test(relative(project.folder, path)))
  cpSync(project.folder, project.beside('context'), { recursive: true, filter })
  return project.beside('context')
}

/** npm's cache would hide a missing tarball, so each home has its own. */
function envOf(HOME: string) {
  return {
    HOME,
    npm_config_cache: join(HOME, 'cache'),
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false',
  }
}

/** Runs the steps after `WORKDIR`, and then a command. */
function runInImage(project: Project, command: string): Promise<string> {
  const [context, cwd] = [contextOf(project), project.beside('image')]
  const steps = readText('deploy/Dockerfile')
    .split('WORKDIR /app\n')[1]!
    .replaceAll(/^ENV (.*)\/app/gm, `export $1${cwd}`)
    .replaceAll(/^COPY (.*) \S+$/gm, `(cd ${context}; cp -r $1 ${cwd})`)
    .replaceAll(/^RUN |^USER .*/gm, '')
  mkdirSync(cwd)
  return shell(steps + command, { cwd, env: envOf(project.beside('builder')) })
}

/** A package without dependencies stands in for Conclave, so that an empty cache needs no registry. */
async function installFrom(project: Project, source: string): Promise<void> {
  project.write({
    '../home/conclave/package.json': JSON.stringify({ name: 'conclave', version, bin: 'bin.js' }),
    '../home/conclave/bin.js': "#!/usr/bin/env node\nconsole.log('from the tarball')",
  })
  cpSync(join(root, 'deploy'), project.beside('home/conclave/deploy'), { recursive: true })
  const script = `
    cd ~/conclave
    git init; git add bin.js package.json; git -c user.name=test -c user.email=test@example.com commit -m sources
    mkdir release; npm pack --pack-destination release
    cd ${project.folder}
    npm install --no-audit ${source}
    ${blockOf('installing', '.dockerignore')}`
  await shell(script, { env: envOf(project.beside('home')) })
  rmSync(project.beside('home'), { recursive: true })
}

test.each([`~/conclave/release/conclave-${version}.tgz`, 'git+file://$HOME/conclave'])(
  'image - has the command after npm install %s',
  async source => {
    await using project = new Project()
    await installFrom(project, source)
    expect(await runInImage(project, 'conclave')).toMatch(/^from the tarball$/m)
  },
)

test('image - refuses to choose between two tarballs', async () => {
  await using project = new Project()
  project.write({ 'package-lock.json': '{}', 'conclave-0.4.0.tgz': '', 'conclave-0.5.0.tgz': '' })
  await expect(runInImage(project, 'true')).rejects.toMatchObject({
    stderr: expect.stringContaining('Copy exactly one'),
  })
})

test('image - gets the sources, but none of the secrets that the guides make', async () => {
  await using project = new Project()
  const secrets = [
    '.env',
    'web/.env.local',
    'secrets.env',
    '.npmrc',
    'conclave-token',
    'shop.backup',
    'data/version-2/log.1',
  ]
  const sources = ['app.js', 'src/env.js', 'src/client/index.js']
  project.write(Object.fromEntries([...secrets, ...sources].map(name => [name, ''])))
  await project.run([...CONCLAVE, ...blockOf('without-a-hub', 'ensemble init').trim().split(' ').slice(1)])
  cpSync(join(project.folder, 'ensemble'), join(project.folder, 'ops/servers'), { recursive: true })
  const context = contextOf(project)
  const names = [...secrets, 'ensemble', 'ops/servers/client/client.json', ...sources]
  expect(names.filter(name => existsSync(join(context, name)))).toEqual(sources)
  for (const entry of readdirSync(context, { recursive: true, withFileTypes: true }))
    if (entry.isFile())
      expect(readFileSync(join(entry.parentPath, entry.name), 'utf8'), entry.name).not.toContain(
        'PRIVATE KEY',
      )
})
