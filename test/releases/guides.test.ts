// @module-tag ci

// Runs the programs of the last release's documents on today's build. It leaves out the documents whose programs are
// unchanged, because `test/docs` runs those.

import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { EmbeddedServerProcess } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { PREVIOUS_RELEASE } from '../../scripts/releases.mjs'
import { ExamplePrograms } from '../docs/example-programs.ts'
import { examplesIn, pathOf, root } from '../docs/examples.ts'
import { followGettingStarted, followReadme } from '../docs/first-steps.ts'
import { typeErrorsOfExamples } from '../docs/type-errors.ts'
import { describeGuide, followTesting, WITH_WORKERS } from '../docs/worker-guides.ts'

const PLACES = ['README.md', 'docs/guides', 'docs/recipes', 'docs/reference/rules']

/** This guide runs even if it is unchanged, so that this file is known to work on the day that it is needed. */
const SAMPLE = 'docs/recipes/lock.md'

/** Their programs need more than a server, such as a database or certificates. */
const LEFT_OUT = [
  'fencing',
  'nodes',
  'registry',
  'security',
  ...['ensemble', 'kubernetes-nodes'].map(name => `without-a-hub/${name}`),
].map(name => `docs/guides/${name}.md`)

const STORIES: Readonly<Record<string, (document: string) => Promise<void>>> = {
  'README.md': document => followReadme(undefined, document),
  'docs/guides/getting-started.md': document => followGettingStarted(undefined, document),
  'docs/guides/testing.md': followTesting,
}

/** An example whose comments alone have changed is still tested by today's guide. */
const essenceOf = ({ code, prints }) => JSON.stringify([code.replace(/\s+\/\/ .*/g, ''), prints])

function isDue(document: string): boolean {
  const path = pathOf(document)
  if (LEFT_OUT.includes(path)) return false
  const isForced = process.env['CONCLAVE_ALL_GUIDES'] !== undefined || path === SAMPLE
  const covered = isForced || !existsSync(root + path) ? [] : examplesIn(path).map(essenceOf)
  return examplesIn(document).some(example => !covered.includes(essenceOf(example)))
}

function documentsIn(places: readonly string[]): string[] {
  const words = ['grep', '-l', '^```ts$', PREVIOUS_RELEASE, '--', ...places]
  return execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim().split('\n')
}

test('last release - every example of its documents compiles', () => {
  const examples = documentsIn(['*.md']).flatMap(examplesIn)
  expect(typeErrorsOfExamples(`${root}.cache/examples-of-last-release`, examples)).toEqual([])
})

const alone: string[] = []
for (const document of documentsIn(PLACES).filter(isDue)) {
  const story = STORIES[pathOf(document)]
  if (story !== undefined) test(`last release - a reader can follow ${document}`, () => story(document))
  else if (pathOf(document) in WITH_WORKERS) describeGuide(document)
  else alone.push(document)
}

describe('last release - the examples print what they claim', () => {
  const examples = alone.flatMap(examplesIn)
  let server: EmbeddedServerProcess
  let programs: ExamplePrograms
  beforeAll(async () => {
    // With ticks of half a second, sessions last 1 to 10 seconds.
    server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
    programs = new ExamplePrograms('last-release', examples, server.connectString)
    programs.build()
  })
  afterAll(() => server.close())

  test.each(examples)('last release - the example at $document:$line', example => programs.run(example))
})
