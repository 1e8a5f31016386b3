// @module-tag quick

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { AREAS, areasOf, startsIn } from '../../scripts/test/areas.mjs'
import { changedSince, latestChanges, projectFiles } from '../../scripts/test/changes.mjs'
import { LANES } from '../../scripts/test/durations.mjs'
import { describeSelection, filesOfChange, select } from '../../scripts/test/selection.mjs'
import { readSources } from '../../scripts/test/sources.mjs'
import { root } from '../../scripts/workspaces.mjs'
import { temporaryRepository } from './temporary-repository.ts'

const paths = [...new Set([...projectFiles(), ...readSources().map(({ path }) => path)])]
const testFiles = paths.filter(path => path.endsWith('.test.ts'))

test('areas - each source and each test belongs to an area', () => {
  const tracked = paths.filter(path => path.includes('/'))
  expect(tracked.filter(path => areasOf(path).length === 0)).toEqual([])
  const strangers = [
    'packages/new/src/a.ts',
    'packages/cluster/src/new/a.ts',
    'test/deploy/new.test.ts',
    'deploy/new/a',
  ]
  expect(strangers.flatMap(areasOf)).toEqual([])
})

test('areas - each area has tests, and the tables name only paths that exist', () => {
  expect(new Set(testFiles.map(path => areasOf(path)[0]))).toEqual(new Set(Object.keys(AREAS)))
  const sources = paths.map(path => path.replace(/^(packages\/[^/]+)\/test\//, '$1/src/'))
  const isUsed = start => sources.some(path => path.startsWith(start)) || existsSync(join(root, start))
  const starts = Object.values(AREAS).flatMap(startsIn)
  expect(starts.filter(start => /^(packages|test)\//.test(start) && !isUsed(start))).toEqual([])
  const timed = Object.keys(JSON.parse(readFileSync(join(root, 'scripts/test/durations.json'), 'utf8')))
  expect(timed.filter(path => !testFiles.includes(path))).toEqual([])
})

test.each([
  ['packages/launcher/src/ensemble/a.ts', 'test/deploy/chart.test.ts'],
  ['packages/cluster/src/queues/a.ts', 'packages/cluster/test/queues/outbox.test.ts'],
  ['packages/hub/src/health/a.ts', 'test/hub/sick-machines/disk.test.ts'],
  ['package-lock.json', 'test/install/ways.test.ts'],
  ['docs/guides/three-machines.md', 'test/deploy/three-machines.test.ts'],
  ['docs/guides/kubernetes.md', 'test/deploy/chart-hubs.test.ts'],
  ['test/deploy/support/api-server.ts', 'test/deploy/chart-changes.test.ts'],
  ['examples/chat/a.ts', 'test/examples/chat.test.ts'],
])('areas - a change of %s runs %s', (source, file) => {
  const files = filesOfChange(testFiles, [source])
  expect(files).toContain(file)
  expect(files).not.toContain('test/registry/clients.test.ts')
})

/** Ten files in each of four areas. Each costs one minute of the run. */
const FILES = ['registry', 'server', 'install', 'examples'].flatMap(area =>
  Array.from({ length: 10 }, (_, n) => `test/${area}/${n}.test.ts`),
)
const choose = (changes, seed = 1, files = FILES) => select(files, changes, seed, () => 60 * LANES)
const countIn = (files, area) => files.filter(path => path.startsWith(`test/${area}/`)).length
const SEEDS = Array.from({ length: 30 }, (_, n) => n)

test('selection - the newest change gets its whole area, the next gets the rest of 15 minutes, and the hash adds five', () => {
  const changes = [['packages/registry/src/a.ts'], ['packages/server/src/a.ts'], ['package-lock.json']]
  const runs = SEEDS.map(seed => choose(changes, seed))
  expect(new Set(runs.map(files => files.length))).toEqual(new Set([20]))
  expect(new Set(runs.map(files => countIn(files, 'registry')))).toEqual(new Set([10]))
  expect(Math.min(...runs.map(files => countIn(files, 'server')))).toBe(5)
  expect(new Set(runs.flat())).toEqual(new Set(FILES))
})

test('selection - an edited test runs, even if its commit changes more than fits', () => {
  const changes = [
    ['packages/registry/a', 'packages/server/a', 'package-lock.json', 'test/examples/3.test.ts'],
  ]
  for (const seed of SEEDS) expect(choose(changes, seed)).toContain('test/examples/3.test.ts')
})

test('selection - without a history, the seed picks all 20 minutes', () => {
  expect(choose([])).toHaveLength(20)
  expect(choose([])).toEqual(choose([]))
  expect(choose([], 2)).not.toEqual(choose([]))
})

test('selection - a file that runs alone costs its whole time, and a file longer than the run is left out', () => {
  const alone = Array.from({ length: 30 }, (_, n) => `test/hub/sick-machines/${n}.test.ts`)
  expect(select(alone, [], 1, () => 120)).toHaveLength(10)
  expect([1_200, 1_201].map(seconds => select(FILES.slice(0, 1), [], 1, () => seconds).length)).toEqual([
    1, 0,
  ])
})

test('selection - the summary names each file that is left out', () => {
  const files = ['test/server/a.test.ts', 'test/server/b.test.ts', 'test/install/c.test.ts']
  expect(describeSelection(files, files.slice(1))).toEqual([
    'server: 1 of 2 files; left out: test/server/a',
    'install: 1 of 1 files',
  ])
})

test('changes - uncommitted paths come first, then each commit, and a rename names both paths', () => {
  const { folder, git, write, commit } = temporaryRepository()
  commit({ first: '1', 'old name': '2' })
  expect(latestChanges(folder)).toEqual([])
  commit({ 'zwölf\n': '3' })
  git('mv', 'old name', 'new name')
  commit({})
  write({ first: '4', untracked: '5', '.cache/ignored': '6' })
  expect(latestChanges(folder)).toEqual([['first', 'untracked'], ['new name', 'old name'], ['zwölf\n']])
  expect(changedSince('HEAD~1', folder)).toEqual(['first', 'new name', 'old name', 'untracked'])
})

test('changes - a shallow clone and a plain folder have no history', () => {
  const { folder, git, commit } = temporaryRepository()
  commit({ a: '1' })
  commit({ b: '2' })
  git('clone', '--depth=1', `file://${folder}`, '.cache/shallow')
  expect(latestChanges(join(folder, '.cache/shallow'))).toEqual([])
  expect(latestChanges(join(folder, '..'))).toEqual([])
})
