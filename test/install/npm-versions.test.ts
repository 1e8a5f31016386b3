// Runs the documented install commands with each major version of npm.

import { cpSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { blockOf } from '../deploy/support/guides.ts'
import { Project } from './project.ts'
import { commitClone, commitSources, gitInstallLine, runWith } from './toolchain.ts'

/** TypeScript needs esbuild, whose install script npm 12 blocks. */
const TASKS = { 'tasks.ts': 'export const size = (path: string): number => path.length' }
const JOB = 'conclave run ./tasks.ts#size --input tasks.ts --nodes 1'

test.each(['own-service', 'getting-started', 'installing'])(
  'install - %s.md has the git command of the README',
  guide => {
    expect(gitInstallLine('clone', `docs/guides/${guide}.md`)).toBe(gitInstallLine('clone'))
  },
)

for (const npm of ['npm-10', 'npm-11', 'npm-12'] as const)
  describe(`with ${npm}`, { tags: ['node-26', npm], timeout: 900_000 }, () => {
    test('install - the tarball runs a job, in a project and globally', async () => {
      await using project = new Project()
      const tarball = await project.pack()
      project.write(TASKS)
      cpSync(tarball, join(project.folder, basename(tarball)))
      const script = `
        export npm_config_prefix='${project.beside('global')}'
        ${blockOf('installing', 'npm install -g')}
        node_modules/.bin/${JOB}
        rm -r node_modules
        ../global/bin/${JOB}`
      expect((await runWith(npm, project, script)).slice(-2)).toEqual(['8', '8'])
    })

    // This costs a whole build, and ways.test.ts covers npm 12.
    if (npm !== 'npm-12')
      test('install - a git URL gives a package that runs a job', async () => {
        await using project = new Project()
        project.write(TASKS)
        const script = `${gitInstallLine(await commitSources(project))}; node_modules/.bin/${JOB}`
        expect((await runWith(npm, project, script)).at(-1)).toBe('8')
      })
  })

test(
  "install - npm 12 accepts the README's git command, and npm ci with the guide's setting",
  { tags: ['ci', 'node-26', 'npm-12'] },
  async () => {
    await using project = new Project()
    // A stand-in saves two builds.
    const manifest = { name: 'conclave', version: '1.0.0', scripts: { prepare: 'echo built > output' } }
    project.write({ '../clone/package.json': JSON.stringify(manifest) })
    await runWith('npm-12', project, gitInstallLine(await commitClone(project)))
    project.write({ '.npmrc': /`(allow-git=\w+)`/.exec(readText('docs/guides/installing.md'))![1]! })
    expect((await runWith('npm-12', project, 'npm ci; cat node_modules/conclave/output')).at(-1)).toBe(
      'built',
    )
  },
)
