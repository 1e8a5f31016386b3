// @module-tag ci

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { recordedSince } from './open-data.ts'
import { CONFLICTS, type Conflict } from './surface/conflicts.ts'
import { findBreaks, type Break } from './surface/find-breaks.ts'
import { recordInterfaces } from './surface/record-interfaces.ts'

// A program written against a release must work in every later one. If a test here fails, restore what is missing, and
// mark it `@deprecated`. Never change a record. Every export up to 0.5.0 stays, even with `@internal`. Later records leave
// out the names that first appear with `@internal`.

const releases = readdirSync(join(root, 'test/releases')).filter(name => /^[0-9a-f]{7}$/.test(name))
const records = releases.flatMap(release =>
  readdirSync(join(root, 'test/releases', release))
    .filter(file => file.endsWith('.d.ts'))
    .map(file => ({ release, file })),
)
let breaks: readonly (readonly Break[])[]

beforeAll(async () => {
  const texts = records.map(({ release, file }) => readText(`test/releases/${release}/${file}`))
  breaks = await findBreaks(texts, await recordInterfaces(root))
})

function explains(conflict: Conflict, release: string, { name, message }: Break): boolean {
  return conflict.release === release && name.endsWith(`.${conflict.name}`) && conflict.error.test(message)
}

test('releases - scripts/releases.mjs lists the recorded releases', () => {
  expect(recordedSince('0.1.0').toSorted()).toEqual(releases.toSorted())
})

test.each(releases)('releases - %s has its records', release => {
  expect(records).toContainEqual({ release, file: 'exports.d.ts' })
  expect(records).toContainEqual({ release, file: 'interfaces.d.ts' })
})

test.each(records.map((record, index) => ({ ...record, index })))(
  'releases - nothing in $file of $release is gone or narrower',
  ({ release, index }) => {
    const unexplained = breaks[index]!.filter(
      each => !CONFLICTS.some(conflict => explains(conflict, release, each)),
    )
    expect(unexplained.map(({ name, message }) => `${name}: ${message}`)).toEqual([])
  },
)

test('releases - every listed conflict exists', () => {
  const exists = (conflict: Conflict): boolean =>
    records.some(({ release }, index) => breaks[index]!.some(each => explains(conflict, release, each)))
  expect(CONFLICTS.filter(conflict => !exists(conflict))).toEqual([])
})

test('releases - the record of 0.5.0 also promises its internal names', () => {
  expect(readText('test/releases/b0f98af/exports.d.ts')).toMatch(/^\/\*\* [^*]*\bcore\.FolderLock /m)
})
