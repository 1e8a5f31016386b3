import { expect, test } from 'vitest'
import { preloadsWithoutTsx } from '../../src/run/preloads.ts'

test.for([
  ['--max-old-space-size=99 --import ./trace.js', undefined],
  ['--import tsx --max-old-space-size=99', []],
  ['--import=tsx/esm -r ./tsx.cjs --import=./trace.js', ['-r', './tsx.cjs', '--import', './trace.js']],
  [
    '--require /app/node_modules/tsx/dist/preflight.cjs --import file:///app/node_modules/tsx/dist/loader.mjs',
    [],
  ],
])('preloads - %s', ([flags, kept]) => {
  expect(preloadsWithoutTsx(flags.split(' '))).toEqual(kept)
})
