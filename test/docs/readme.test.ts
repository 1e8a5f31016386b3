// @module-tag quick

import { expect, test } from 'vitest'
import { readDocument } from './examples.ts'

const commandsOf = (text: string): string[] =>
  [...text.matchAll(/^```sh\n(.*?)\n```$/gms)]
    .flatMap(([, block]) => block!.split('\n'))
    .filter(line => !line.startsWith('#'))

// test/deploy/three-machines.test.ts runs the guide's commands.
test("docs - the README's commands for three machines are those of the guide, in its order", () => {
  const sections = readDocument('README.md').split(/^## /m)
  const section = sections.find(text => text.startsWith('Survive the loss of a machine'))!
  const shown = commandsOf(section)
  const tested = commandsOf(readDocument('docs/guides/three-machines.md'))
  expect(shown).not.toEqual([])
  expect(tested.filter(command => shown.includes(command))).toEqual(shown)
  expect(section).toContain(`all ${tested.length} commands`)
})

test('docs - the README has at most 1,000 words', () => {
  expect(readDocument('README.md').match(/\S+/g)!.length).toBeLessThanOrEqual(1_000)
})
