import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { importsOf, packages } from './repository.ts'

/** Each folder imports only from the folders before it. docs/architecture/cluster.md describes them. */
const LAYERS = [
  'tasks',
  'store',
  'members',
  'link',
  'secret',
  'death',
  'objects',
  'values',
  'run',
  'dispatch',
  'jobs',
  'audit',
  'queues',
  'calls',
  'schedules',
  'partitions',
  'fleet',
  'repair',
  'observe',
  'backup',
  'connect',
  'agent',
  'node',
  'deprecated.ts',
  'index.ts',
]

const { sources } = packages.find(({ folder }) => folder === 'cluster')!
const layerOf = (path: string): string => path.split('/src/')[1]!.split('/')[0]!
const imports = sources.flatMap(source =>
  importsOf(source)
    .filter(specifier => specifier.startsWith('.'))
    .map(specifier => ({ from: source.path, to: posix.join(source.path, '..', specifier) })),
)

test('cluster - every folder has its place among the layers', () => {
  expect(new Set(sources.map(({ path }) => layerOf(path)))).toEqual(new Set(LAYERS))
})

test('cluster - no folder imports from a later layer', () => {
  expect(
    imports.filter(({ from, to }) => LAYERS.indexOf(layerOf(to)) > LAYERS.indexOf(layerOf(from))),
  ).toEqual([])
})

test('cluster - dispatching and running know nothing of each other', () => {
  expect(imports.filter(({ from, to }) => layerOf(from) === 'dispatch' && layerOf(to) === 'run')).toEqual([])
})
