// @module-tag spin
// @module-tag cc

import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { folderOf } from '../../scripts/programs.mjs'

const MODEL = fileURLToPath(new URL('../../packages/client/src/proof/short-lease.pml', import.meta.url))
/** The model's first comment lists its variants. */
const VARIANTS = readFileSync(MODEL, 'utf8').match(/(?<=^ \* +)-D\S+/gm)!

async function verify(...flags: string[]): Promise<string> {
  await using folder = temporaryFolder()
  const run = (command, ...args) => promisify(execFile)(command, args, { cwd: folder.path })
  await run(join(folderOf('spin'), 'run/spin'), ...flags, '-a', MODEL)
  // A breadth-first search finds a variant's violation within a second.
  await run('cc', ...(flags.length === 0 ? ['-O2'] : ['-O0', '-DBFS']), '-DSAFETY', '-o', 'pan', 'pan.c')
  return (await run('./pan', '-m1000000', '-w24', '-n')).stdout
}

test('spin - the short lease never has two holders', async () => {
  const report = await verify()
  expect(report).toContain('errors: 0')
  expect(report).not.toMatch(/depth too small|not completed|out of memory/)
  process.stdout.write(/\d+ states, stored\n/.exec(report)![0])
})

test('spin - the list of variants is complete', () => {
  const conditions = readFileSync(MODEL, 'utf8').match(/(?<=^#(ifn?def |(el)?if defined\())\w+/gm)!
  const listed = VARIANTS.map(flag => /-D(\w+)/.exec(flag)![1])
  expect(new Set(conditions)).toEqual(new Set([...listed, 'LEASE', 'MAX_VERSION']))
})

test.each(VARIANTS)('spin - finds the violation in the variant %s', async flag => {
  expect(await verify(flag)).toContain('assertion violated')
})
