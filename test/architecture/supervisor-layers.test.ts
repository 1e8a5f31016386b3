// @module-tag quick

import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { publicSymbolsOf } from './declarations.ts'
import { importsOf, packages } from './repository.ts'

/** Each folder imports only from the folders before it. */
const LAYERS = ['machines', 'proxy', 'process', '.']

const files = packages
  .find(({ folder }) => folder === 'supervisor')!
  .sources.map(source => ({
    path: source.path.split('/src/')[1]!,
    code: source.text.replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, ''),
    imports: importsOf(source),
  }))
const rankOf = (path: string): number => LAYERS.indexOf(posix.dirname(path))
const filesWith = (pattern: RegExp): string[] =>
  files
    .filter(({ code }) => pattern.test(code))
    .map(({ path }) => path)
    .sort()

test('supervisor - no folder imports from a later layer', () => {
  expect(new Set(files.map(({ path }) => posix.dirname(path)))).toEqual(new Set(LAYERS))
  const upwards = files.flatMap(({ path, imports }) =>
    imports
      .filter(to => to.startsWith('.') && rankOf(posix.join(path, '..', to)) > rankOf(path))
      .map(to => `${path} imports ${to}`),
  )
  expect(upwards).toEqual([])
})

test('supervisor - knows no znodes, and takes only health checks from discovery', () => {
  expect(filesWith(/znode|zookeeper|\bzk\b/i)).toEqual([])
  const names = files.flatMap(
    ({ code }) => /\{([^}]*)\} from '@conclave\/discovery'/.exec(code)?.[1]!.match(/\w+/g) ?? [],
  )
  expect(new Set(names)).toEqual(new Set(['HealthMonitor', 'HealthOptions', 'tcpCheck']))
})

test('supervisor - its machines are private, and see each other through read-only views', () => {
  const classes = publicSymbolsOf('supervisor').filter(({ kind }) => kind === 'class')
  expect(classes.map(({ name }) => name)).toEqual(['Supervisor'])
  expect(filesWith(/\bReplicaMachine\b/)).toEqual([
    'machines/replica-machine.ts',
    'machines/replica-table.ts',
  ])
  expect(filesWith(/\bReplicaTable\b/)).toEqual([
    'machines/replica-table.ts',
    'machines/supervisor-machine.ts',
  ])
})

test('supervisor - loads the proxy and undici only on demand', () => {
  expect(filesWith(/from '[./]+\/proxy\/(?!stable-port\.ts)/)).toEqual([])
  expect(files.find(({ path }) => path === 'proxy/stable-port.ts')!.imports).toEqual([
    '@conclave/core',
    '../machines/outcomes.ts',
    '../machines/restriction.ts',
  ])
  expect(filesWith(/'undici/)).toEqual(['proxy/llhttp.ts'])
})

test('supervisor - the agent handles no process itself', () => {
  const { sources } = packages.find(({ folder }) => folder === 'cluster')!
  const handling = sources.filter(
    ({ path, text }) => path.includes('/src/fleet/') && /child_process|ProcessFamily/.test(text),
  )
  expect(handling.map(({ path }) => path)).toEqual([])
})
