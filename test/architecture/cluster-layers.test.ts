// @module-tag quick

import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { importsOf, packages } from './repository.ts'

/** Each folder imports only from the folders before it. docs/architecture/cluster.md describes them. */
const LAYERS = [
  'base/tasks',
  'base/znodes',
  'base/members',
  'base/link',
  'base/secret',
  'base/death',
  'base/audit',
  'fleet/records',
  'storage/store',
  'storage/values',
  'run',
  'dispatch',
  'jobs',
  'queues/model',
  'queues/ledger/structures',
  'queues/ledger/catalogue',
  'queues/ledger/tasks',
  'queues/ledger/outcomes',
  'queues/ledger/shelves',
  'queues/ledger',
  'queues/ready',
  'queues/shelf',
  'queues/archive',
  'queues/state',
  'queues/rules/journals',
  'queues/rules/tasks',
  'queues/rules/flows',
  'queues/rules/cold',
  'queues/admin/search',
  'queues/admin',
  'queues/machine',
  'queues/leader/records',
  'queues/leader/cold',
  'queues/leader/outcomes',
  'queues/leader/admin',
  'queues/leader/repair',
  'queues/leader',
  'queues/client',
  'calls',
  'schedules',
  'partitions',
  'fleet/control',
  'operations/repair',
  'operations/observe',
  'operations/problems',
  'operations/backup',
  'connect',
  'hub/protocol',
  'hub/application',
  'hub/service',
  'fleet/agent',
  'node/worker',
  'node/links',
  'node/handlers',
  'node/leader',
  'node',
  'index.ts',
]

const { sources } = packages.find(({ folder }) => folder === 'cluster')!
/** Each subfolder of the queues and of the hub is a layer of its own. So is each direct subfolder of a group. */
function layerOf(path: string): string {
  const inner = path.split('/src/')[1]!
  if (/^(queues|hub)\//.test(inner)) return posix.dirname(inner)
  return /^(base|fleet|storage|operations|node)\/[^/]+(?=\/)/.exec(inner)?.[0] ?? inner.split('/')[0]!
}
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

test('cluster - the client of the queues knows only their model', () => {
  const used = imports.filter(({ from }) => layerOf(from) === 'queues/client').map(({ to }) => layerOf(to))
  expect(new Set(used.filter(layer => layer.startsWith('queues/')))).toEqual(
    new Set(['queues/client', 'queues/model']),
  )
})

test('cluster - the rules of tasks and flows do not know whether a task is in the store', () => {
  const rules = sources.filter(({ path }) => /queues\/rules\/(journals|tasks|flows)\//.test(path))
  const knowing = rules.filter(({ text }) => /shel[fv]|loan|ColdState|QueueState/i.test(text))
  expect(rules).not.toEqual([])
  expect(knowing.map(({ path }) => path)).toEqual([])
})
