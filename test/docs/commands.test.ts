import { ZooKeeper } from '@conclave/client'
import { EmbeddedServerProcess } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CommandRunner } from './command-runner.ts'
import { commandsIn, parseSteps } from './commands.ts'
import { WITH_COMMANDS } from './documents.ts'

test('docs - a block of commands has the output of each command', () => {
  expect(parseSteps('$ cat <<END\n> a\n> END\na\n$ true\n$ ls\n> b\n')).toEqual([
    { command: 'cat <<END\na\nEND', output: ['a'] },
    { command: 'true', output: [] },
    { command: 'ls\nb', output: [] },
  ])
})

describe('docs - the commands print what the documents show', () => {
  const examples = WITH_COMMANDS.flatMap(commandsIn)
  const runner = new CommandRunner()
  let server: EmbeddedServerProcess

  beforeAll(async () => {
    server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
  })

  afterAll(async () => {
    await server.close()
    await runner[Symbol.asyncDispose]()
  })

  test.each(WITH_COMMANDS)('docs - %s has commands', document => {
    expect(examples.filter(example => example.document === document)).not.toEqual([])
  })

  test.each(examples)('docs - the commands at $document:$line', async example => {
    const connectString = `${server.connectString}/example-${examples.indexOf(example)}`
    const zk = await ZooKeeper.connect(connectString)
    await zk.ensurePath('/')
    await zk.close()
    await runner.run(example, { CONCLAVE_CONNECT: connectString })
  })
})
