// @module-tag quick

import { expect, test } from 'vitest'
import { findFiles, readText } from './repository.ts'

/** It only forwards readers of a released message. */
const REDIRECT = 'guides/kubernetes-nodes.md'

test.each([
  ['docs/', 'guides'],
  ['docs/reference/', 'rules'],
])('manual - the index of %s lists all %s', (parent, folder) => {
  const index = readText(`${parent}README.md`)
  const pages = findFiles(parent + folder, '.md').map(page => page.slice(parent.length))
  expect(pages.filter(page => page !== REDIRECT && !index.includes(`(${page}`))).toEqual([])
})
