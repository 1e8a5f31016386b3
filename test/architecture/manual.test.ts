// @module-tag quick

import { expect, test } from 'vitest'
import { findFiles, readText } from './repository.ts'

test.each([
  ['docs/', 'guides'],
  ['docs/reference/', 'rules'],
])('manual - the index of %s lists all %s', (parent, folder) => {
  const index = readText(`${parent}README.md`)
  const pages = findFiles(parent + folder, '.md').map(page => page.slice(parent.length))
  expect(pages.filter(page => !index.includes(`(${page}`))).toEqual([])
})
