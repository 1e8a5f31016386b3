// Scripts that deploy with `down` and `up`, and then read the logs.

import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { expect } from 'vitest'
import { runProcess } from '../../support/conclave.ts'
import { type Stage, test } from '../../support/stage.ts'

/** Each release fails as often as its file `failures` says. */
const APP = `const fs = require('fs')
const failures = Number(fs.readFileSync('failures', 'utf8'))
fs.writeFileSync('failures', String(failures - 1))
if (failures > 0) process.exit(3)
console.log('runs', require('path').basename(process.cwd()))
process.send?.('ready')
setInterval(() => {}, 1000)`

const FILE = 'up ecosystem.json --detach'
const COMMAND = 'up --name web -n 1 --detach -- node app.cjs'

/** A host with the releases `v1` and `v2`, in no project. */
async function openHost(stage: Stage) {
  await stage.server()
  rmSync(stage.path('package.json'))
  for (const folder of ['v1', 'v2']) {
    mkdirSync(stage.path(folder))
    stage.write(`${folder}/app.cjs`, APP)
    stage.write(`${folder}/failures`, '0')
    stage.write(`${folder}/ecosystem.json`, '{ "name": "web", "script": "app.cjs", "wait_ready": true }')
  }
  const run = (words: string, folder = 'current') =>
    runProcess([process.execPath, stage.bin, ...words.split(' ')], {
      cwd: stage.path(folder),
      env: { ...stage.env, PWD: stage.path(folder) },
    })
  const running = async (folder?: string) =>
    [...(await run('logs web', folder)).stdout.matchAll(/runs (v\d)/g)].at(-1)?.[1]
  const link = (folder: string): void => {
    rmSync(stage.path('current'), { force: true })
    symlinkSync(folder, stage.path('current'))
  }
  stage.own({ close: () => run('down --name web', '') })
  link('v1')
  return {
    run,
    running,
    /** Resolves with the exit code of `up`, the running release, and whether `up` has named a fallback. */
    async deploy(up: string, failures: number) {
      link('v2')
      stage.write('v2/failures', String(failures))
      await run('down --name web')
      const { code, stderr } = await run(up)
      return [code, await running(), stderr.includes('the last good release, v1')]
    },
  }
}

test('down and up - a release that fails only its first start runs', async ({ stage }) => {
  const { run, deploy } = await openHost(stage)
  await run(FILE)
  expect(await deploy(FILE, 1)).toEqual([0, 'v2', false])
})

for (const up of [FILE, COMMAND])
  test(`down and up - '${up}' falls back after three failed starts, and tries the release again next time`, async ({
    stage,
  }) => {
    const { run, deploy } = await openHost(stage)
    await run(up)
    expect([await deploy(up, 3), await deploy(up, 0)]).toEqual([
      [1, 'v1', true],
      [0, 'v2', false],
    ])
  })

test('down and up - logs follows an app that has moved to another folder', async ({ stage }) => {
  const { run, running } = await openHost(stage)
  await run(FILE, 'v1')
  await run('down', 'v1')
  await run(FILE, 'v2')
  expect(await running('v1')).toEqual('v2')
})

const READY_APP = "console.log('runs'); process.send('ready'); setInterval(() => {}, 1000)"

/** Runs `up` and `down` in a folder, and resolves with the exit code of `up`. */
async function upAndDown(stage: Stage, folder: string): Promise<number | null> {
  const options = { cwd: stage.path(folder), env: { ...stage.env, PWD: stage.path(folder) } }
  const { code } = await runProcess([process.execPath, stage.bin, 'up', 'apps.json', '--detach'], options)
  await runProcess([process.execPath, stage.bin, 'down'], options)
  return code
}

test('down and up - a broken ecosystem file exits with code 1', async ({ stage }) => {
  await stage.server()
  for (const folder of ['v1', 'v2']) mkdirSync(stage.path(folder))
  stage.write('v1/app.cjs', READY_APP)
  stage.write('v1/apps.json', '{ "script": "app.cjs", "wait_ready": true }')
  stage.write('v2/apps.json', '{')
  symlinkSync('v1', stage.path('current'))
  await upAndDown(stage, 'current')
  rmSync(stage.path('current'))
  symlinkSync('v2', stage.path('current'))
  expect(await upAndDown(stage, 'current')).toEqual(1)
})
