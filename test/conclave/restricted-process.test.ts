// @module-tag linux

import { expect, test } from 'vitest'
import { Stage } from '../releases/stage.ts'

/** In the script, `$0` is Node.js and `$1` is the command line. Resolves to the exit code and the last line. */
async function failureOf(script: string): Promise<unknown> {
  await using stage = new Stage()
  const shell = stage.spawn(['sh', '-c', script, process.execPath, stage.bin])
  return [(await shell.ended).code, shell.stderr.trim().split('\n').at(-1)]
}

test.each(['status', 'queues list', 'up -- true'])('deleted folder - %s names it', async words => {
  expect(await failureOf(`mkdir gone && cd gone && rmdir ../gone && exec "$0" "$1" ${words}`)).toEqual([
    1,
    expect.stringMatching(/^conclave: the working folder \S+gone has been deleted/),
  ])
})

// Each version of Node.js reacts differently to these restrictions.
if (process.version.startsWith('v20.'))
  test.each([
    ['--jitless', 'exec "$0" --jitless'],
    ['ulimit -v', 'ulimit -v 6000000 && exec "$0"'],
  ])('no WebAssembly - up names %s as the cause', async (cause, node) => {
    expect(await failureOf(`${node} "$1" up -n 1 -- sleep 600`)).toEqual([
      1,
      expect.stringMatching(`^conclave: this command needs WebAssembly.*${cause}`),
    ])
  })
