import { join } from 'node:path'
import { EmbeddedServerProcess, type TestProcess } from '@conclave/testing'
import { defaultDataFolder, EmbeddedEngine, ZooKeeper } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CommandRunner } from '../docs/command-runner.ts'
import { commandsIn } from '../docs/commands.ts'
import { RECIPES, WITH_COMMANDS, WITH_PROGRAMS } from '../docs/documents.ts'
import { ExamplePrograms } from '../docs/example-programs.ts'
import { atServer, examplesIn, filesOf, readDocument, root } from '../docs/examples.ts'
import { followGettingStarted, followReadme } from '../docs/first-steps.ts'
import { Page } from '../docs/page.ts'
import { typeErrorsOfExamples } from '../docs/type-errors.ts'
import { Project, tsc } from './project.ts'

const installation = new Project()
const { folder: project, env } = installation
const conclave = join(project, 'node_modules/.bin/conclave')

function start(folder: string, ...words: string[]): TestProcess {
  return installation.start(words, folder)
}

/** Runs a program to its end, and returns the lines that it has printed. */
async function run(folder: string, ...words: string[]): Promise<string[]> {
  const program = start(folder, ...words)
  const end = await program.ended
  expect({ program: program.name, stderr: program.stderr, ...end }).toMatchObject({ stderr: '', code: 0 })
  return program.stdout.split('\n').slice(0, -1)
}

/** Writes the programs of a document, which open with their names, as in `// node.ts`. */
function writePrograms(document: string, folder: string): void {
  for (const [name, code] of filesOf(examplesIn(document)))
    installation.write({ [`${folder}/${name}`]: atServer(code, 'embedded:./data').code })
}

beforeAll(async () => {
  // The documents tell the reader to install these two.
  await installation.install(await installation.pack(), 'zod@4.7.4', '@opentelemetry/api@1.10.0')
  writePrograms('packages/cluster/README.md', 'readme')
  writePrograms('packages/conclave/README.md', 'readme')
  const compilerOptions = {
    module: 'nodenext',
    strict: true,
    rootDir: '.',
    outDir: 'built',
    typeRoots: [join(root, 'node_modules/@types')],
  }
  installation.write({ 'tsconfig.json': JSON.stringify({ compilerOptions, include: ['readme'] }) })
  await run('', process.execPath, tsc)
}, 900_000)
afterAll(() => installation[Symbol.asyncDispose]())

test('install - the examples of all documents have correct types', () => {
  expect(typeErrorsOfExamples(join(project, 'types'))).toEqual([])
})

describe('install - the examples print what the documents show', () => {
  const examples = [...WITH_PROGRAMS, 'docs/guides/migrating.md'].flatMap(examplesIn)
  const commands = WITH_COMMANDS.flatMap(commandsIn)
  const runner = new CommandRunner(conclave)
  let server: EmbeddedServerProcess
  let programs: ExamplePrograms
  beforeAll(async () => {
    server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
    programs = new ExamplePrograms(join(project, 'examples'), examples, server.connectString)
    programs.build()
  })
  afterAll(async () => {
    await server.close()
    await runner[Symbol.asyncDispose]()
  })

  test.concurrent.each(examples)('install - the example at $document:$line', example => programs.run(example))

  test.each(commands)('install - the commands at $document:$line', async example => {
    const connectString = `${server.connectString}/commands-${commands.indexOf(example)}`
    const zk = await ZooKeeper.connect(connectString)
    await zk.ensurePath('/')
    await zk.close()
    await runner.run(example, { CONCLAVE_CONNECT: connectString })
  })
})

describe.each([
  { form: '.js', folder: 'built/readme', command: process.execPath },
  { form: '.ts', folder: 'readme', command: join(project, 'node_modules/.bin/tsx') },
])('install - as $form', ({ form, folder, command }) => {
  afterAll(() => new EmbeddedEngine(join(project, folder, 'data')).stop())

  test('install - a node and a submitter', async () => {
    writeTexts(folder, 'txt')
    const node = start(folder, command, `node${form}`)
    expect((await run(folder, command, `submit${form}`)).sort()).toEqual(countsOf('txt'))
    await node.terminate()
  })
})

test('install - a ZooKeeper session', async () => {
  expect(await run('built/readme', process.execPath, 'session.js')).toEqual(['hello'])
  await new EmbeddedEngine(join(project, 'built/readme/data')).stop()
})

test('install - a cluster on this machine', async () => {
  writeTexts('built/readme', 'md')
  expect(await run('built/readme', process.execPath, 'main.js')).toEqual(countsOf('md'))
  await new EmbeddedEngine(defaultDataFolder(join(project, 'built/readme'), env)).stop()
})

/** The inputs of the READMEs: one word in the first file, two in the second. */
function writeTexts(folder: string, ending: string): void {
  installation.write({ [`${folder}/a.${ending}`]: 'one', [`${folder}/b.${ending}`]: 'one two' })
}

/** What the programs print for them. */
function countsOf(ending: string): string[] {
  return [`0 { path: 'a.${ending}', words: 1 }`, `1 { path: 'b.${ending}', words: 2 }`]
}

test('install - the programs of the README', () => followReadme(join(project, 'node_modules')))

test.each(RECIPES)('install - %s runs as printed, without a server or a setting', async document => {
  expect(readDocument(document)).not.toMatch(/:2181|^(\$ )?conclave /m)
  await using page = new Page(document, { nodeModules: join(project, 'node_modules') })
  for (const example of page.examples) await page.run(example)
  await using fresh = new Page(document, { nodeModules: join(project, 'node_modules') })
  await using runner = new CommandRunner(conclave)
  for (const commands of fresh.commands) await runner.run(commands, fresh.dataEnv, fresh.folder)
})

test('install - Getting started', () => followGettingStarted(join(project, 'node_modules')))
