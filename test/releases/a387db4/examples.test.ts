import { fileURLToPath } from 'node:url'
import { EmbeddedServerProcess, TestProcess } from '@conclave/testing'
import { expect, test } from 'vitest'

// These programs block their event loops for real seconds. Then they ask `isHeld`, and wait for the abort event.

test.each([
  ['blocked-event-loop', 'true\nfalse false\ntrue\n'],
  ['long-stall', 'true\nfalse\nstalled\n'],
])('a387db4 - the example %s finishes', async (name, stdout) => {
  await using server = await EmbeddedServerProcess.start({ tickTimeMs: 250 })
  const file = fileURLToPath(new URL(`examples/${name}.mjs`, import.meta.url))
  const program = new TestProcess(process.execPath, [file, server.connectString])
  const { code } = await program.ended
  expect({ code, stdout: program.stdout, stderr: program.stderr }).toEqual({ code: 0, stdout, stderr: '' })
})
