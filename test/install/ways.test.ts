// @module-tag ci

import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { eventually } from '@conclave/testing'
import { defaultDataFolder } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { launchBrowser } from '../gateway/open-dashboard.ts'
import { expectToWork, usesOfCommands } from './commands.ts'
import { Project } from './project.ts'
import { commitSources, gitInstallLine, runWith } from './toolchain.ts'

const FILES = {
  'a.txt': 'one',
  'b.txt': 'one two',
  'tasks.ts': `import { readFile } from 'node:fs/promises'
export async function countWords(path: string) {
  return { path, words: (await readFile(path, 'utf8')).split(' ').length }
}`,
}

const locally = { command: 'node_modules/.bin/conclave', folder: 'node_modules/conclave' }

const packer = new Project()
let tarball: string
beforeAll(async () => void (tarball = await packer.pack()))
afterAll(() => packer[Symbol.asyncDispose]())

/** The paths are relative to the project. */
const WAYS = [
  {
    way: 'a tarball',
    ...locally,
    install: (project: Project) => project.install(tarball),
  },
  {
    way: 'a tarball, globally',
    tags: ['full'],
    command: '../global/bin/conclave',
    folder: '../global/lib/node_modules/conclave',
    install: (project: Project) => project.install('--global', '--prefix', project.beside('global'), tarball),
  },
  {
    way: 'a git URL, with npm 12',
    tags: ['full', 'node-26', 'npm-12'],
    ...locally,
    install: async (project: Project) =>
      runWith('npm-12', project, gitInstallLine(await commitSources(project))),
  },
]

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(path =>
    lstatSync(join(folder, path)).isFile(),
  )
}

for (const { way, tags = [], command, folder, install } of WAYS)
  describe(`install - from ${way}`, { tags }, () => {
    const project = new Project()
    const conclave = join(project.folder, command)
    const uses = usesOfCommands(defaultDataFolder(project.folder, project.env))
    let dashboard: string

    beforeAll(async () => {
      project.write(FILES)
      await install(project)
      const up = project.start([conclave, 'up', '--nodes', '2', '--slots', '1', '--tasks', './tasks.ts'])
      const address = /The dashboard is at (\S+)/
      await eventually(() => !up.isRunning || address.test(up.stderr))
      expect(up.stderr).toMatch(address)
      dashboard = address.exec(up.stderr)![1]!
      await eventually(async () => /^workers +1$/m.test((await project.run([conclave, 'status'])).join('\n')))
    }, 900_000)
    afterAll(() => project[Symbol.asyncDispose]())

    test('install - a job counts words, and the dashboard shows it', { tags: ['browser'] }, async () => {
      const run = ['run', './tasks.ts#countWords', '--input', '*.txt', '--connect', 'embedded:']
      await using browser = await launchBrowser()
      const page = await browser.newPage()
      page.setDefaultTimeout(60_000)
      await page.goto(`${dashboard}#jobs`)
      expect(await project.run([conclave, ...run])).toEqual([
        '{"path":"a.txt","words":1}',
        '{"path":"b.txt","words":2}',
      ])
      await page.getByRole('main').getByText('countWords').first().waitFor()
    })

    test('install - the library has the files of the tarball', async () => {
      const withoutHashes = (paths: string[]) => paths.map(path => path.replace(/[A-Z\d]{8}\.js$/, '')).sort()
      const packed = (await project.run(['tar', '-tzf', tarball])).flatMap(
        path => /^package\/lib\/(.*)/.exec(path)?.[1] ?? [],
      )
      expect(withoutHashes(filesIn(join(project.folder, folder, 'lib')))).toEqual(withoutHashes(packed))
    })

    test('install - the index of the manual has no dead links', () => {
      const docs = join(project.folder, folder, 'docs')
      const links = readFileSync(join(docs, 'README.md'), 'utf8').match(/(?<=\]\()(?!\w+:)[^)#]+/g) ?? []
      expect(links).toContain('recipes/README.md')
      expect(links.filter(link => !existsSync(join(docs, link)))).toEqual([])
    })

    // All ways install the same files, and the job has used their only dependency.
    if (way !== 'a tarball') return

    test('install - takes at most 23 MB, 1,500 files and 20 packages', async () => {
      const modules = join(project.folder, 'node_modules')
      const files = filesIn(modules).map(path => lstatSync(join(modules, path)))
      // The program of esbuild has two hard links.
      const sizes = new Map(files.map(({ ino, size }) => [ino, size]))
      expect([...sizes.values()].reduce((sum, size) => sum + size)).toBeLessThanOrEqual(23 * 2 ** 20)
      expect(files.length).toBeLessThanOrEqual(1_500)
      const [, ...installed] = await project.run(['npm', 'ls', '--all', '--parseable'])
      expect(installed.length).toBeLessThanOrEqual(20)
    })

    test('install - in a task module, one bad input of a batch fails only its own task', async () => {
      project.write({
        'rows.js': `import { batched } from 'conclave'
export const save = batched(rows => { if (rows.includes('bad')) throw new Error('bad row') }, { size: 3, waitMs: 5_000 })`,
        'batch.js': `import { testCluster } from 'conclave/testing'
const local = await testCluster({ tasks: new URL('./rows.js', import.meta.url) })
const tasks = await local.cluster.queue('rows').addMany(['a', 'bad', 'b'].map(input => ({ task: 'save', input })))
for (const { status } of await Promise.allSettled(tasks.map(task => task.result()))) console.log(status)
await local.close()`,
      })
      expect(await project.run([process.execPath, 'batch.js'])).toEqual([
        'fulfilled',
        'rejected',
        'fulfilled',
      ])
    })

    test('install - this test uses every command', async () => {
      const help = await project.run([conclave, '--help'])
      const commands = help.flatMap(line => /^ {2}([a-z][\w-]*)/.exec(line)?.[1] ?? [])
      expect(Object.keys(uses).sort(), 'Add a use of the command to test/install/commands.ts').toEqual(
        commands.sort(),
      )
    })

    test.each(Object.entries(uses))('install - conclave %s works', (name, use) =>
      expectToWork(project, [conclave, name], use),
    )

    test('install - the code that any subcommand loads on demand finds its imports', async () => {
      const programs = join(project.folder, folder, 'lib/conclave/dist/program')
      // The files without a hash in their names are programs, which would start.
      const chunks = readdirSync(programs).filter(name => /-[A-Z\d]{8}\.js$/.test(name))
      expect(chunks.length).toBeGreaterThan(10)
      const script = chunks.map(name => `import '${pathToFileURL(join(programs, name)).href}'`).join('\n')
      await project.run([process.execPath, '--input-type=module', '--eval', script])
    })
  })
