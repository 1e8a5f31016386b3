import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { sourcesOf } from '../../../src/daemon/watch/watch-sources.ts'

const FILES = ['app.js', 'dist/bundle.js', 'distant.js', 'src/a.gen.js', 'src/dist/b.js']

test.each([
  [[], []],
  [['dist'], ['dist/bundle.js']],
  [['./dist/'], ['dist/bundle.js']],
  [['dist/*'], ['dist/bundle.js']],
  [['FOLDER/dist'], ['dist/bundle.js']],
  [['**/dist'], ['dist/bundle.js', 'src/dist/b.js']],
  [
    ['**/*.gen.{js,ts}', 'app.js'],
    ['app.js', 'src/a.gen.js'],
  ],
  [['[\\/\\\\]\\./', '(', '['], []],
])('ignore_watch - %j leaves out %j', async (patterns, ignored) => {
  await using folder = temporaryFolder()
  for (const file of FILES) {
    mkdirSync(dirname(join(folder.path, file)), { recursive: true })
    writeFileSync(join(folder.path, file), '')
  }
  const given = patterns.map(pattern => pattern.replace('FOLDER', folder.path))
  const { version } = await sourcesOf(['node', 'app.js'], folder.path, ['.'], given)
  expect(FILES.filter(file => !version.includes(join(folder.path, file)))).toEqual(ignored)
})
