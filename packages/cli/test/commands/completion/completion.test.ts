import { expect, test } from 'vitest'
import { wantedIn } from '../../../src/commands/completion/wanted.ts'
import { makeProgram } from '../../../src/program.ts'

test.each([
  ['', { kind: 'words', words: expect.arrayContaining(['status', 'zk']) as unknown }],
  ['ensemble ', { kind: 'words', words: expect.arrayContaining(['adopt', 'up']) as unknown }],
  ['status --', { kind: 'words', words: expect.arrayContaining(['--cluster', '--help']) as unknown }],
  ['completion ', { kind: 'words', words: ['bash', 'zsh', 'fish'] }],
  ['run ./tasks.js#f --distribution ', { kind: 'words', words: ['static', 'fixed-leader', 'elected'] }],
  ['status --json --cluster ', { kind: 'clusters' }],
  ['jobs cancel --cluster words ', { kind: 'jobs' }],
  ['zk --connect zk1 get /a', { kind: 'znodes' }],
  ['locks /a', { kind: 'znodes' }],
  ['log ./', { kind: 'files' }],
  ['lock /deploy -- sta', { kind: 'files' }],
])("completion - 'conclave %s' continues with the right words", (line, wanted) => {
  expect(wantedIn(makeProgram(), line.split(' '))).toMatchObject(wanted)
})
