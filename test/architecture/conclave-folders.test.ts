// @module-tag quick

import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { makeProgram } from '../../packages/cli/dist/program.js'
import { importsOf, packages } from './repository.ts'

const SOURCE = 'packages/conclave/src/'

/** The folders of the package `conclave`, and the other folders that each may import. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  'built-module.ts': [],
  s3: ['built-module.ts'],
  api: ['built-module.ts', 's3'],
  lessons: ['built-module.ts', 'api'],
  deprecated: ['api'],
  entries: ['deprecated', 'api', 'lessons'],
  cli: ['built-module.ts', 's3', 'api', 'lessons'],
}

const files = packages
  .find(({ folder }) => folder === 'conclave')!
  .sources.map(source => {
    const path = source.path.slice(SOURCE.length)
    const specifiers = importsOf(source)
    const own = specifiers
      .filter(each => each.startsWith('.'))
      .map(each => posix.join(posix.dirname(path), each))
    return { path, text: source.text, specifiers, own }
  })

const topOf = (path: string) => path.split('/')[0]!
const commandOf = (path: string) => /^cli\/commands\/([^/]+)\//.exec(path)?.[1]

function importsWhere(isWrong: (from: string, to: string) => boolean) {
  return files.flatMap(({ path, own }) =>
    own.filter(to => isWrong(path, to)).map(to => `${path} imports ${to}`),
  )
}

test('conclave - only the entry files lie outside the folders', () => {
  const tops = new Set(files.map(({ path }) => topOf(path)))
  expect([...tops].sort()).toEqual([...Object.keys(ARROWS), 'bin.ts', 'index.ts'].sort())
})

test('conclave - each folder imports only what its arrows allow', () => {
  const isWrong = (from: string, to: string) => {
    const allowed = ARROWS[topOf(from)]
    if (allowed === undefined) return from !== 'bin.ts' && topOf(to) === 'cli'
    return topOf(to) !== topOf(from) && !allowed.includes(topOf(to))
  }
  expect(importsWhere(isWrong)).toEqual([])
})

test('conclave - only the command line knows commander', () => {
  const users = files.filter(({ specifiers }) => specifiers.includes('commander'))
  expect([...new Set(users.map(({ path }) => topOf(path)))]).toEqual(['cli'])
})

test('conclave - each command has one folder', () => {
  // `complete` is the hidden half of `completion`.
  const names = makeProgram()
    .commands.map(command => command.name())
    .filter(name => name !== 'complete')
  const definitions = files
    .map(({ path }) => path)
    .filter(path => /^cli\/commands\/([^/]+\/command|[^/]+)\.ts$/.test(path))
  expect(definitions.sort()).toEqual(names.map(name => `cli/commands/${name}/command.ts`).sort())
})

test("conclave - only the program imports from a command's folder", () => {
  const isWrong = (from: string, to: string) =>
    commandOf(to) !== undefined && commandOf(to) !== commandOf(from) && from !== 'cli/program.ts'
  expect(importsWhere(isWrong)).toEqual([])
})

test("conclave - no command reads users' text without the shared reader", () => {
  const commands = files.filter(({ path }) => commandOf(path) !== undefined)
  const own = commands.filter(({ text }) => /\bJSON\.parse\(|\breadFile(Sync)?\(/.test(text))
  expect(own.map(({ path }) => path)).toEqual([])
})
