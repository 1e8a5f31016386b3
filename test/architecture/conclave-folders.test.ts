// @module-tag quick

import { posix } from 'node:path'
import { describe, expect, test } from 'vitest'
import { makeProgram } from '../../packages/cli/dist/program.js'
import { importsOf, packages } from './repository.ts'

/** Each folder or file imports only from those before it. The README of each package describes them. */
const LAYERS = {
  host: [
    'base',
    'modules',
    'windows',
    's3',
    'connect',
    'local-cluster',
    'test-cluster',
    'lessons',
    'daemon/events.ts',
    'daemon/entries',
    'daemon/logs',
    'daemon/plan',
    'daemon/control',
    'daemon/watch',
    'daemon/apps',
  ],
  cli: [
    'exit.ts',
    'interrupt.ts',
    'terminal',
    'input',
    'ecosystem',
    'systemd',
    'agents',
    'connecting',
    'diagnosis',
    'guard',
    'commands',
    'program.ts',
    'main.ts',
    'run.ts',
    'cached-program.ts',
  ],
  conclave: ['adapters', 'entries', 'index.ts', 'bin.ts'],
}

function filesOf(name: string) {
  return packages
    .find(({ folder }) => folder === name)!
    .sources.map(source => {
      const path = source.path.split('/src/')[1]!
      const specifiers = importsOf(source)
      const own = specifiers
        .filter(each => each.startsWith('.'))
        .map(each => posix.join(posix.dirname(path), each))
      return { path, text: source.text, specifiers, own }
    })
}

const layerOf = (path: string) => /^(daemon\/)?[^/]+/.exec(path)![0]
const commandOf = (path: string) => /^commands\/([^/]+)\//.exec(path)?.[1]

function importsWhere(name: string, isWrong: (from: string, to: string) => boolean) {
  return filesOf(name).flatMap(({ path, own }) =>
    own.filter(to => isWrong(path, to)).map(to => `${path} imports ${to}`),
  )
}

describe.each(Object.entries(LAYERS))('%s', (name, layers) => {
  test('layers - every folder has its place', () => {
    expect(new Set(filesOf(name).map(({ path }) => layerOf(path)))).toEqual(new Set(layers))
  })

  test('layers - no folder imports from a later layer', () => {
    const isWrong = (from: string, to: string) => layers.indexOf(layerOf(to)) > layers.indexOf(layerOf(from))
    expect(importsWhere(name, isWrong)).toEqual([])
  })
})

test('conclave - only the command imports the command line', () => {
  const users = filesOf('conclave').filter(({ specifiers }) =>
    specifiers.some(each => each.startsWith('@conclave/cli/')),
  )
  expect(users.map(({ path }) => path)).toEqual(['bin.ts'])
})

test('host - the daemon prints no message, and reads no arguments', () => {
  const daemon = filesOf('host').filter(
    ({ path }) => path.startsWith('daemon/') && !path.startsWith('daemon/logs/'),
  )
  expect(daemon).not.toEqual([])
  const printing = daemon.filter(({ text }) =>
    /process\.(argv|stdout|stderr)|\bconsole(\.|Logger)/.test(text),
  )
  expect(printing.map(({ path }) => path)).toEqual([])
})

test('cli - each command has one folder', () => {
  // `complete` is the hidden half of `completion`.
  const names = makeProgram()
    .commands.map(command => command.name())
    .filter(name => name !== 'complete')
  const definitions = filesOf('cli')
    .map(({ path }) => path)
    .filter(path => /^commands\/([^/]+\/command|[^/]+)\.ts$/.test(path))
  expect(definitions.sort()).toEqual(names.map(name => `commands/${name}/command.ts`).sort())
})

test("cli - only the program imports from a command's folder", () => {
  const isWrong = (from: string, to: string) =>
    commandOf(to) !== undefined && commandOf(to) !== commandOf(from) && from !== 'program.ts'
  expect(importsWhere('cli', isWrong)).toEqual([])
})

test("cli - no command reads users' text without the shared reader", () => {
  const commands = filesOf('cli').filter(({ path }) => commandOf(path) !== undefined)
  const own = commands.filter(({ text }) => /\bJSON\.parse\(|\breadFile(Sync)?\(/.test(text))
  expect(own.map(({ path }) => path)).toEqual([])
})
