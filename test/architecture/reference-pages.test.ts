// @module-tag quick

import { expect, test } from 'vitest'
import { commandsBelow, fullNameOf, makeProgram } from '../../packages/cli/dist/program.js'
import { exportsOf } from './declarations.ts'
import { TOPICS } from './entry-points.ts'
import { listedNamesOf } from './reference-pages.ts'
import { readText } from './repository.ts'

// TypeDoc takes too long for a test. So these tests check only that no name and no option is missing.
const REGENERATE = "Run 'npm run reference'"

test.each(TOPICS)('reference - the page of conclave/%s describes its exports', topic => {
  expect(readText('docs/reference/README.md')).toContain(`(${topic}.md)`)
  const headings = readText(`docs/reference/${topic}.md`)
    .replaceAll('\\', '')
    .match(/(?<=^### )\w+/gm)!
  // The OpenAPI document describes the schemas in `contract`.
  expect(
    listedNamesOf(topic).filter(name => !headings.includes(name) && name !== 'contract'),
    REGENERATE,
  ).toEqual([])
})

test.each(TOPICS)('reference - the page of conclave/%s has no unresolved type and no made-up name', topic => {
  const page = readText(`docs/reference/${topic}.md`)
  // An unresolved symbol becomes an index by number, and an unresolved type becomes `any`.
  expect(
    page.match(
      /`key`: `number`\\\]|`(signal|data)\??`(:| \|) `any`|`__(namedParameters|type)|\.\\\[(?!Symbol\.)\w+/g,
    ),
  ).toBeNull()
})

test('reference - a disposable class lists its method', () => {
  expect(readText('docs/reference/server.md')).toContain('#### EmbeddedServer.\\[Symbol.asyncDispose\\]()')
})

test('reference - the page of the commands has each command and each option', () => {
  const page = readText('docs/reference/commands.md')
  const missing = commandsBelow(makeProgram())
    .filter(command => command.parent!.createHelp().visibleCommands(command.parent!).includes(command))
    .flatMap(command => [
      `# ${fullNameOf(command)}\n`,
      ...command.options.filter(({ hidden }) => !hidden).map(({ flags }) => flags.replaceAll('|', '\\|')),
    ])
    .filter(text => !page.includes(text))
  expect(missing, REGENERATE).toEqual([])
})

test.each([
  ...['connectCluster', 'joinCluster', 'startAgent', 'startLocalCluster', 'startGateway', 'cron'],
  ...[
    'defineResource',
    'defineMiddleware',
    'Lock',
    'LeaderElection',
    'Semaphore',
    'Config',
    'ServiceRegistry',
  ],
])('reference - %s has an example', name => {
  const symbol = exportsOf('packages/conclave/dist/index.d.ts').find(each => each.name === name)
  expect(symbol?.comment).toContain('@example')
})

test('reference - every export of conclave is on the page of a topic', () => {
  const listed = new Set(TOPICS.flatMap(listedNamesOf))
  expect(
    listedNamesOf().filter(name => !listed.has(name)),
    'Export it from a file in packages/conclave/src/entries too',
  ).toEqual([])
})
