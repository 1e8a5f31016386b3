// @module-tag ci

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { typeErrorsOfExamples } from '../docs/type-errors.ts'
import { findFiles, readText, root } from './repository.ts'

/** These documents speak of the workspaces, or of programs that import their tarballs. */
const ABOUT_WORKSPACES = [
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'docs/guides/upgrading.md',
  'packages/dashboard/README.md',
]

test('docs - every TypeScript example in a README, a guide or a doc comment compiles', () => {
  expect(typeErrorsOfExamples(join(root, '.cache/examples-in-docs'))).toEqual([])
})

test('docs - the documents name only what an installation of conclave provides', () => {
  const workspaces = findFiles('.', '.md')
    .filter(document => !ABOUT_WORKSPACES.includes(document))
    .flatMap(document =>
      [...readText(document).matchAll(/@conclave\/\w+/g)].map(([name]) => `${document}: ${name}`),
    )
  expect(workspaces, "Users import 'conclave/client', not '@conclave/client'. Remove the '@'").toEqual([])
})
