// Decides which command runs a test. docs/contributing/tests.md explains the tiers.

import { createHash } from 'node:crypto'

/** The tag of each tier, with its description. */
export const TIERS = {
  quick: 'Runs in `npm test`.',
  ci: 'Runs in every `.ci/run`.',
  full: 'Runs in `.ci/run` after a change of its area, and in `npm run test:full`.',
}

/** Vitest lists the tags of the file first and those of the test last, so the innermost tier wins. */
export function tierOf(path, tags) {
  return tags.findLast(tag => Object.hasOwn(TIERS, tag)) ?? (path.startsWith('test/') ? 'full' : 'quick')
}

/** Tells from a file's text whether it may have tests of this tier. Loading each file to see its tags would take minutes. */
export function mayHaveTier({ path, text }, tier) {
  const moduleTags = Array.from(text.matchAll(/^\/\/ @module-tag (\S+)/gm), ([, tag]) => tag)
  return tierOf(path, moduleTags) === tier || text.includes(`'${tier}'`)
}

/** Says why a test with these tags cannot be in its tier. */
export function problemOf(file, tags) {
  const tier = tierOf(file.path, tags)
  if (!mayHaveTier(file, tier)) return `would never run: write the tag '${tier}' in ${file.path} itself`
  const need = tags.find(tag => !Object.hasOwn(TIERS, tag) && tag !== 'linux')
  if (tier === 'quick' && need !== undefined)
    return `needs ${need}, but \`npm test\` may need only npm: give it another tier`
  return undefined
}

/** The same files give the same first seed on every machine. */
export function seedOf(files) {
  const hash = createHash('sha256')
  for (const { path, text } of files) hash.update(`${path}\0${text}\0`)
  return hash.digest().readUInt32BE(4) % 1_000_000
}
