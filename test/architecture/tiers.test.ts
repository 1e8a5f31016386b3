// @module-tag quick

import { expect, test } from 'vitest'
import { drawFrom, filesOfShard, mayHaveTier, problemOf, SHARDS, tierOf } from '../../scripts/test/tiers.mjs'

const [UNIT, SYSTEM] = ['packages/core/test/a.test.ts', 'test/hub/a.test.ts']
const ALL_SHARDS = Array.from({ length: SHARDS }, (_, index) => index + 1)
/** Vitest would take the whole line for a tag of this file. */
const moduleTag = tag => `// @${'module-tag'} ${tag}\n`

test.each([
  [UNIT, [], 'quick'],
  [SYSTEM, ['root'], 'full'],
  [SYSTEM, ['ci', 'browser'], 'ci'],
  [UNIT, ['ci', 'full'], 'full'],
  [UNIT, ['full', 'quick'], 'quick'],
])('tiers - a test in %s with the tags %j is %s', (path, tags, tier) => {
  expect(tierOf(path, tags)).toBe(tier)
})

test.each([
  [UNIT, '', ['quick']],
  [UNIT, moduleTag('ci'), ['ci']],
  [SYSTEM, "{ tags: ['quick'] }", ['quick', 'full']],
  [SYSTEM, `${moduleTag('ci')}${moduleTag('root')}{ tags: ['full'] }`, ['ci', 'full']],
])('tiers - %s with the text %j loads for %j', (path, text, tiers) => {
  expect(['quick', 'ci', 'full'].filter(tier => mayHaveTier({ path, text }, tier))).toEqual(tiers)
})

test('tiers - a test that no command would run is refused', () => {
  expect(problemOf({ path: UNIT, text: '' }, ['ci'])).toContain('would never run')
})

test('tiers - a quick test needs neither root nor another program', () => {
  const problem = (path, need) => problemOf({ path, text: '' }, [need])
  expect(problem(UNIT, 'root')).toContain('needs root')
  expect(problem(UNIT, 'browser')).toContain('needs browser')
  expect([problem(UNIT, 'linux'), problem(SYSTEM, 'browser')]).toEqual([undefined, undefined])
})

test('shards - each file is in exactly one', () => {
  const files = Array.from({ length: 3 * SHARDS + 1 }, (_, index) => index)
  expect(ALL_SHARDS.flatMap(shard => filesOfShard(files, shard)).sort((a, b) => a - b)).toEqual(files)
})

test('shards - the same sources draw the same, and changes reach every shard and new seeds', () => {
  const drawAll = () => Array.from({ length: 200 }, (_, n) => drawFrom([{ path: UNIT, text: `// ${n}` }]))
  const draws = drawAll()
  expect(drawAll()).toEqual(draws)
  expect(new Set(draws.map(({ shard }) => shard))).toEqual(new Set(ALL_SHARDS))
  expect(new Set(draws.map(({ seed }) => seed)).size).toBe(draws.length)
})
