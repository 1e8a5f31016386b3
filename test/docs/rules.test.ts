import { EmbeddedServerProcess } from '@conclave/testing'
import { afterAll, beforeAll, test } from 'vitest'
import { findFiles } from '../architecture/repository.ts'
import { WITH_PROGRAMS } from './documents.ts'
import { ExamplePrograms } from './example-programs.ts'
import { examplesIn } from './examples.ts'

const examples = findFiles('docs/reference/rules', '.md')
  .filter(document => !WITH_PROGRAMS.includes(document))
  .flatMap(examplesIn)

let server: EmbeddedServerProcess
let programs: ExamplePrograms
beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
  programs = new ExamplePrograms('rules', examples, server.connectString)
  programs.build()
})
afterAll(() => server.close())

test.each(examples)('docs - the rule at $document:$line holds', example => programs.run(example))
