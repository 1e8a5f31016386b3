// @module-tag node-26
// @module-tag npm-12

import { afterAll, beforeAll, expect, test } from 'vitest'
import { Project } from './project.ts'
import { commitSources, runWith } from './toolchain.ts'

const LIMITS = { timeout: 1_800_000 }

const project = new Project()
let clone: string
beforeAll(async () => void (clone = await commitSources(project)))
afterAll(() => project[Symbol.asyncDispose]())

async function runInClone(command: string): Promise<string[]> {
  const versions = await runWith('npm-12', project, 'node -v; npm -v')
  expect(versions.join(' ')).toMatch(/^v26\.\S+ 12\./)
  const output = await runWith('npm-12', project, `cd '${clone}'; ${command}`)
  expect(await project.run(['git', '-C', clone, 'status', '--short'])).toEqual([])
  return output
}

test('toolchain - npm start works on Node.js 26 with npm 12', LIMITS, async () => {
  expect((await runInClone('npm start')).join('\n')).toMatch(/^[1-9][\d,]* of [\d,]+ documents match$/m)
})

test('toolchain - npm test passes on Node.js 26 with npm 12', LIMITS, async () => {
  expect((await runInClone('npm test')).at(-1)).toMatch(/^[1-9]\d* passed, 0 failed$/)
})
