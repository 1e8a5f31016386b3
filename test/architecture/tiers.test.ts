// @module-tag quick

import { expect, test } from 'vitest'
import { mayHaveTier, problemOf, seedOf, tierOf } from '../../scripts/test/tiers.mjs'

const [UNIT, SYSTEM] = ['packages/core/test/a.test.ts', 'test/hub/a.test.ts']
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

test('seeds - the same sources give the same seed, and each change gives a new seed', () => {
  const drawAll = () => Array.from({ length: 200 }, (_, n) => seedOf([{ path: UNIT, text: `// ${n}` }]))
  const seeds = drawAll()
  expect(drawAll()).toEqual(seeds)
  expect(new Set(seeds).size).toBe(seeds.length)
})
