// @module-tag linux

import { mkdirSync, symlinkSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { outputOf, printed, Stage } from '../support/stage.ts'
import { program } from '../support/programs.ts'

/** In the script, `$0` is Node.js and `$1` is the command line. Resolves to the exit code and the last line. */
async function failureOf(script: string, node = process.execPath): Promise<unknown> {
  await using stage = new Stage()
  const shell = stage.spawn(['sh', '-c', script, node, stage.bin])
  return [(await shell.ended).code, shell.stderr.trim().split('\n').at(-1)]
}

test.each(['status', 'queues list', 'up -- true'])('deleted folder - %s names it', async words => {
  expect(await failureOf(`mkdir gone && cd gone && rmdir ../gone && exec "$0" "$1" ${words}`)).toEqual([
    1,
    expect.stringMatching(/^conclave: the working folder \S+gone has been deleted/),
  ])
})

// Each version of Node.js reacts differently to these restrictions.
describe('on Node.js 20', { tags: ['ci', 'node-20'] }, () => {
  test.each([
    ['--jitless', 'exec "$0" --jitless'],
    ['ulimit -v', 'ulimit -v 6000000 && exec "$0"'],
  ])('no WebAssembly - up names %s as the cause', async (cause, node) => {
    expect(await failureOf(`${node} "$1" up -n 1 -- sleep 600`, program('node-20', 'node'))).toEqual([
      1,
      expect.stringMatching(`^conclave: this command needs WebAssembly.*${cause}`),
    ])
  })
})

describe('no home folder', { tags: ['ci', 'root'] }, () => {
  /** Runs commands behind a link, with a user ID that has no account, as containers often do. */
  async function prepare(stage: Stage) {
    await stage.server()
    mkdirSync(stage.path('v1'))
    symlinkSync('v1', stage.path('current'))
    stage.write('v1/app.cjs', 'setInterval(() => {}, 1000)')
    stage.write('v1/apps.json', '{ "name": "app", "script": "app.cjs" }')
    const script = 'unset HOME XDG_DATA_HOME; cd current && exec unshare --user --map-user=54321 "$0" "$@"'
    return (words: string) =>
      stage.spawn(['sh', '-c', script, process.execPath, stage.bin, ...words.split(' ')])
  }

  test.each([
    'up --name app -n 1 -- node app.cjs',
    'up --name app -n 1 --no-rollback -- node app.cjs',
    'up apps.json',
  ])('%s runs and restarts', async words => {
    await using stage = new Stage()
    const conclave = await prepare(stage)
    await printed(conclave(words), 'Look at it with')
    await outputOf(conclave('restart --name app'))
    await outputOf(conclave('status'))
    await printed(conclave('logs'), 'no agent')
  })

  test.each(['--start-offline', '--detach'])('up %s names the remedy', async flag => {
    await using stage = new Stage()
    const up = (await prepare(stage))(`up --name app -n 1 ${flag} -- node app.cjs`)
    expect([(await up.ended).code, up.stderr]).toEqual([
      2,
      expect.stringContaining('conclave: this user has no home folder: set XDG_DATA_HOME'),
    ])
  })
})
