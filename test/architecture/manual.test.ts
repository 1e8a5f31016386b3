// @module-tag quick

import { expect, test } from 'vitest'
import { findFiles, readText } from './repository.ts'

const guides = findFiles('docs/guides', '.md')

test('manual - the guides have fewer than 45,000 words', () => {
  const words = guides.flatMap(guide => readText(guide).match(/\S+/g) ?? [])
  expect(words.length, 'Move exact rules to docs/reference/rules').toBeLessThan(45_000)
})

test.each([
  ['docs/', 'guides'],
  ['docs/reference/', 'rules'],
])('manual - the index of %s lists all %s', (parent, folder) => {
  const index = readText(`${parent}README.md`)
  const pages = findFiles(parent + folder, '.md').map(page => page.slice(parent.length))
  expect(pages.filter(page => !index.includes(`(${page}`))).toEqual([])
})
