// @module-tag ci

import { expect, test } from 'vitest'
import { readText } from '../architecture/repository.ts'
import { shell } from '../deploy/support/guides.ts'
import { program } from '../support/programs.ts'

const WORKFLOWS = ['.github/workflows/test.yaml', '.github/workflows/release.yaml']

test('workflows - actionlint finds no error', { tags: ['actionlint'] }, async () => {
  expect(await shell(`'${program('actionlint')}' ${WORKFLOWS.join(' ')}`)).toBe('')
})

test.each(WORKFLOWS)('workflows - %s runs its Linux jobs on Debian, with scripts that exist', path => {
  const text = readText(path)
  for (const job of text.split(/^ {2}\w+:$/m).filter(each => each.includes('ubuntu-')))
    expect(job).toMatch(/image: node:.*-bookworm$/m)
  const { scripts } = JSON.parse(readText('package.json'))
  for (const name of text.match(/(?<=npm run )[\w:]+/g)!) expect(Object.keys(scripts)).toContain(name)
})

test.each(['deploy/Dockerfile', 'deploy/hub/Dockerfile'])(
  'workflows - test the Node.js version of %s',
  path => {
    const tested = /node: \[(.*)\]/.exec(readText(WORKFLOWS[0]!))![1]!.split(', ')
    expect(tested).toContain(/^FROM node:(\d+)/m.exec(readText(path))![1])
  },
)
