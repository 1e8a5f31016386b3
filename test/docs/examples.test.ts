import { EmbeddedServerProcess, leakGuard } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { WITH_PROGRAMS } from './documents.ts'
import { ExamplePrograms } from './example-programs.ts'
import { examplesIn } from './examples.ts'

describe('docs - the examples print what they claim', () => {
  const examples = WITH_PROGRAMS.flatMap(examplesIn)
  const assertClean = leakGuard()
  let server: EmbeddedServerProcess
  let programs: ExamplePrograms
  beforeAll(async () => {
    // With ticks of half a second, sessions last 1 to 10 seconds.
    server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
    programs = new ExamplePrograms('embedded', examples, server.connectString)
    programs.build()
  })
  afterAll(async () => {
    await server.close()
    await assertClean()
  })

  test.each(WITH_PROGRAMS)('docs - %s has examples', document => {
    expect(examples.filter(example => example.document === document)).not.toEqual([])
  })

  // Most examples wait more than they compute.
  test.concurrent.each(examples)('docs - the example at $document:$line', example => programs.run(example))
})
