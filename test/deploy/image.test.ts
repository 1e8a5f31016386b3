// Without a Docker daemon, these tests follow the Dockerfile in a folder.

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { CONCLAVE } from '../cluster/support/hosts.ts'
import { Project } from '../install/project.ts'
import { pathWith } from '../install/toolchain.ts'
import { blockOf, shell } from './support/guides.ts'
import { NPM } from './support/machine.ts'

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
function envOf(HOME: string): Record<string, string> {
  return {
    HOME,
    npm_config_cache: join(HOME, 'cache'),
    npm_config_offline: 'true',
    npm_config_update_notifier: 'false',
  }
}

/** Runs the steps after `WORKDIR` in both stages, and then a command. */
function runInImage(
  project: Project,
  command: string,
  env = envOf(project.beside('builder')),
): Promise<string> {
  const [context, stage, image] = [contextOf(project), project.beside('stage'), project.beside('image')]
  const steps = readText('deploy/Dockerfile')
    .replaceAll(/^FROM [^]*?^WORKDIR (.*)/gm, (_, path) => `cd ${path === '/app' ? image : stage}`)
    .replaceAll(/^ENV (.*)\/app/gm, `export $1${image}`)
    .replaceAll(/^COPY --from=project \/project(\S+)/gm, `cp -r ${stage}$1/.`)
    .replaceAll(/^COPY \./gm, `cp -r ${context}`)
    .replaceAll(/^RUN ((?:.*\\\n)*.*)/gm, '($1) || exit')
    .replaceAll(/^USER .*/gm, '')
  for (const folder of [stage, image]) mkdirSync(folder)
  return shell(steps + command, { cwd: project.folder, env })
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
    git init; git add .; git -c user.name=test -c user.email=test@example.com commit -m sources
    mkdir release; npm pack --pack-destination release
    cd ${project.folder}
    npm install --no-audit ${source}
    cp ~/conclave/release/*.tgz .
    ${blockOf('installing', '.dockerignore')}`
  await shell(script, { env: envOf(project.beside('home')) })
  rmSync(project.beside('home'), { recursive: true })
}

test.each([`~/conclave/release/conclave-${version}.tgz`, '--allow-git=all git+file://$HOME/conclave'])(
  'image - has the command after npm install %s',
  async source => {
    await using project = new Project()
    await installFrom(project, source)
    expect(await runInImage(project, 'conclave')).toMatch(/^from the tarball$/m)
  },
)

test('image - ignores the Node.js and npm versions in devEngines', async () => {
  await using project = new Project()
  await installFrom(project, `~/conclave/release/conclave-${version}.tgz`)
  const devEngines = {
    runtime: { name: 'node', version: '18' },
    packageManager: { name: 'npm', version: '9' },
  }
  project.write({ 'package.json': JSON.stringify({ devEngines, scripts: { start: 'conclave' } }) })
  expect(await runInImage(project, 'npm start')).toMatch(/^from the tarball$/m)
})

test.each([
  [{ main: './app.js', dependencies: { conclave: 'file:../conclave.tgz' } }, false],
  [{ workspaces: ['lib'] }, true],
  [{ dependencies: { lib: 'file:lib' } }, true],
  [{ dependencies: { lib: './lib' } }, true],
  [{ dependencies: { lib: './lib.js' } }, true],
  [{ dependencies: { lib: 'lib-1.0.0.tgz' } }, true],
  [{ scripts: { postinstall: 'node app.js' } }, true],
  [{ scripts: { prepublish: 'node app.js' } }, true],
  [{ scripts: { postprepare: 'node app.js' } }, true],
])(
  'image - with the manifest %j, the installation depends on the sources: %s',
  async (manifest, isNeeded) => {
    await using project = new Project()
    await installFrom(project, `~/conclave/release/conclave-${version}.tgz`)
    rmSync(join(project.folder, 'package-lock.json'))
    const lib = JSON.stringify({ name: 'lib', version: '1.0.0' })
    project.write({
      'package.json': JSON.stringify(manifest, null, 2),
      'app.js': "console.log('the application runs')",
      'lib/package.json': lib,
      'lib.js/package.json': lib,
    })
    await shell('tar -czf lib-1.0.0.tgz lib', { cwd: project.folder })
    expect(await runInImage(project, 'node app.js')).toContain('the application runs')
    expect(existsSync(project.beside('stage/install/app.js'))).toBe(isNeeded)
  },
)

/** With `init`, the manager's own defaults make the project. `fields` go into package.json. */
const MANAGERS = [
  { manager: 'pnpm@10.34.10', run: 'pnpm' },
  { manager: 'pnpm@10.34.10', run: 'pnpm', fields: { packageManager: 'pnpm@10.34.10' } },
  { manager: 'pnpm@9', run: 'pnpm' },
  { manager: 'pnpm@12.31.0', run: 'pnpm --allow-build=esbuild' },
  { manager: 'pnpm@12.31.0', run: 'pnpm --allow-build=esbuild', init: 'pnpm init' },
  {
    manager: 'pnpm@12.31.0',
    run: 'pnpm --allow-build=esbuild',
    fields: { devEngines: { packageManager: { name: 'pnpm', version: '^12.31.0', onFail: 'download' } } },
  },
  { manager: 'yarn@1.22.22', run: 'yarn' },
  { manager: '@yarnpkg/cli-dist@4.19.0', run: 'yarn' },
  { manager: '@yarnpkg/cli-dist@4.19.0', run: 'yarn', init: 'yarn init' },
  { manager: 'bun@1.5.0', run: 'bun', init: 'bun init --yes --minimal' },
  { manager: 'npm@10', run: 'npm' },
  { manager: 'npm@12', run: 'npm', init: 'npm init --yes' },
].map(each => ({ ...each, origin: each.init ?? Object.keys(each.fields ?? {})[0] ?? 'plain' }))

describe('from the real tarball', () => {
  const packer = new Project()
  let tarball: string
  beforeAll(async () => void (tarball = await packer.pack()))
  afterAll(() => packer[Symbol.asyncDispose]())

  test('image - the tarball has each file of deploy', async () => {
    await shell(blockOf('installing', '--strip-components=1'), { cwd: dirname(tarball) })
    const list = (cwd: string) =>
      shell('find deploy -type f ! -name .gitignore ! -name "*.env" | sort', { cwd })
    expect(await list(dirname(tarball))).toBe(await list(root))
  })

  test.for(MANAGERS)(
    'image - a project of $manager ($origin) keeps its locked versions',
    { tags: ['node-26', 'npm-11'] },
    async ({ manager, run, init, fields }) => {
      await using project = new Project()
      const registry = (await shell('npm config get registry')).trim()
      const env = {
        ...NPM,
        // The versions of the base image.
        PATH: pathWith('npm-11'),
        npm_config_registry: registry,
        YARN_REGISTRY: registry,
        YARN_NPM_REGISTRY_SERVER: registry,
        npm_config_cache: (await shell('npm config get cache')).trim(),
        HOME: project.beside('home'),
        TMPDIR: project.beside(''),
        DO_NOT_TRACK: '1',
        YARN_ENABLE_TELEMETRY: '0',
      }
      // Yarn 4 refuses the setting of Yarn 1.
      if (manager.startsWith('@')) Reflect.deleteProperty(env, 'YARN_REGISTRY')
      const outside = project.beside(`home/conclave-${version}.tgz`)
      cpSync(tarball, outside)
      // With its prefix elsewhere, npx does not read the project's `devEngines`.
      const npx = `npx --yes --prefix ~ --package ${manager}`
      if (init !== undefined) await shell(`rm package.json; ${npx} ${init}`, { cwd: project.folder, env })
      let initial = readFileSync(join(project.folder, 'package.json'), 'utf8')
      // `pnpm init` pins pnpm's latest release. The project gets the tested one, so that a new release changes nothing.
      if (init === 'pnpm init')
        initial = initial.replaceAll(JSON.parse(initial).packageManager.split('@')[1], manager.split('@')[1]!)
      const manifest = {
        ...JSON.parse(initial),
        type: 'module',
        ...fields,
        dependencies: { ms: '2.1.1' },
        devDependencies: { ini: '6.0.0' },
      }
      project.write({
        'package.json': JSON.stringify(manifest),
        'tasks.ts': 'export const size = (path: string): number => path.length',
      })
      // The range admits a newer version than the lockfile has.
      const script = `
      ${npx} env -u npm_config_prefix ${run.replace(/ |$/, ' add ')} ${outside}
      ${init === 'pnpm init' ? `${npx} pnpm conclave --version` : ''}
      sed -i -E '/resolution:/!s/("ms": "|specifier: |ms@|ms@npm:|ms: "npm:)2.1.1(",?$|:$|":$|$)/\\1^2.1.1\\2/' package.json *lock*
      npm pkg set --force scripts.prepare=husky
      mv ${outside} .
      ${blockOf('installing', '.dockerignore')}`
      await shell(script, { cwd: project.folder, env })
      rmSync(project.beside('home'), { recursive: true })
      const command = `
      test ! -e node_modules/ini
      node -p "require('ms/package.json').version + ' ' + typeof require('conclave').connectCluster"
      conclave run ./tasks.ts#size --input tasks.ts --nodes 1`
      expect(await runInImage(project, command, env)).toMatch(/^2.1.1 function\n8\n$/m)
    },
  )
})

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
  await project.run([
    ...CONCLAVE,
    ...blockOf('without-a-hub/README', 'ensemble init').trim().split(' ').slice(1),
  ])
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
