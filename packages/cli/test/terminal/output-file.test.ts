import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { LineWriter } from '../../src/terminal/line-writer.ts'

test('output file - an interrupted run keeps its results, and replaces no earlier ones', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-output-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'results')
  const interruptAfter = async (line: string) => {
    const writer = await LineWriter.open(path, { mayGrow: true })
    await writer.write(line)
    return writer.abandonUnlessEnded({ keepsLines: true })
  }
  expect(await interruptAfter('first')).toBeUndefined()
  const draft = await interruptAfter('second')
  expect([path, draft!].map(each => readFileSync(each, 'utf8'))).toEqual(['first\n', 'second\n'])
})
