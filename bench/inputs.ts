// Reads each format of `conclave run` at a usual size and at ten times that size, each in a process of its own.

import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryFolder } from '@conclave/testing'

const USUAL_ROWS = 100_000

const rowsOf = (count: number, row: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => row(i))
const object = (i: number): string => JSON.stringify({ id: i, name: `José ${i}`, amount: i / 8 })

const FILES: Readonly<Record<string, (count: number) => string>> = {
  'rows.ndjson': count => rowsOf(count, object).join('\n'),
  'rows.txt': count => rowsOf(count, i => `https://example.com/pages/${i}`).join('\n'),
  'rows.json': count => `[${rowsOf(count, object).join(',')}]`,
  'rows.csv': count => `id,name,amount\r\n${rowsOf(count, i => `${i},"José, ${i}",${i / 8}`).join('\r\n')}`,
  'one-line.ndjson': count => `[${rowsOf(count, object).join(',')}]`,
}

const input = new URL('../../packages/cli/dist/input/', import.meta.url).href
const READER = `
import { byteSource } from '${input}byte-source.js'
import { formatOfFile, readInputs } from '${input}formats.js'
const [, file] = process.argv
const source = byteSource(file, new AbortController().signal)
for await (const _ of readInputs(source, { format: formatOfFile(file) }));
const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
console.log(((userCPUTime + systemCPUTime) / 1e6).toFixed(2), 's of CPU,', Math.round(maxRSS / 1024), 'MB')`

await using folder = temporaryFolder()
for (const [name, contentOf] of Object.entries(FILES)) {
  for (const count of [USUAL_ROWS, 10 * USUAL_ROWS]) {
    const file = join(folder.path, name)
    writeFileSync(file, contentOf(count))
    const cost = execFileSync(process.execPath, ['--input-type=module', '-e', READER, file], {
      encoding: 'utf8',
    })
    console.log(name.padEnd(16), count.toLocaleString('en').padStart(9), 'rows:', cost.trim())
  }
}
