// @module-tag quick

import { expect, test } from 'vitest'
import { CONCLAVE_VERSION } from '../../packages/core/dist/release.js'
import { RELEASES } from '../../scripts/releases.mjs'
import { findFiles, packages, readText } from './repository.ts'

const UPGRADING = 'docs/guides/upgrading.md'

test('versions - all packages have the version that nodes report', () => {
  const manifests = ['package.json', ...packages.map(({ folder }) => `packages/${folder}/package.json`)]
  const versions = manifests.map(path => JSON.parse(readText(path)).version)
  expect(new Set(versions)).toEqual(new Set([CONCLAVE_VERSION]))
})

test('versions - the changelog and the upgrade guide name this version', () => {
  expect(readText('CHANGELOG.md')).toContain(CONCLAVE_VERSION)
  expect(readText(UPGRADING)).toMatch(new RegExp(`^\\| ${CONCLAVE_VERSION} `, 'm'))
})

test('versions - only the table in the upgrade guide names the commit of a release', () => {
  const commits = Object.values<string>(RELEASES).map(commit => commit.slice(0, 7))
  const places = findFiles('.', '.md').flatMap(document =>
    [...readText(document).matchAll(new RegExp(commits.join('|'), 'g'))].map(
      ([commit]) => `${document}: ${commit}`,
    ),
  )
  expect(places.sort()).toEqual(commits.map(commit => `${UPGRADING}: ${commit}`).sort())
})
