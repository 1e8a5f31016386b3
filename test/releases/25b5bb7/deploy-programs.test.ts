// 0.8.0 scripts that deploy with `down` and `up`, and then read the logs.

import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { runProcess } from '../../support/conclave.ts'
import { programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.8.0')

/** Each release fails as often as its file `failures` says. */
const APP = `const fs = require('fs')
const failures = Number(fs.readFileSync('failures', 'utf8'))
fs.writeFileSync('failures', String(failures - 1))
if (failures > 0) process.exit(3)
console.log('runs', require('path').basename(process.cwd()))
process.send?.('ready')
setInterval(() => {}, 1000)`

const FILE = 'up ecosystem.json --detach'
const COMMAND = 'up --name web -n 1 --rollback --detach -- node app.cjs'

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

program('deploys a release that fails its first start', { both: [0, 'v2', false] }, async stage => {
  const { run, deploy } = await openHost(stage)
  await run(FILE)
  return deploy(FILE, 1)
})

for (const up of [FILE, COMMAND])
  program(
    `repeats '${up}' after a release has failed three times`,
    {
      old: [
        [1, undefined, false],
        [0, 'v2', false],
      ],
      today: [
        [1, 'v1', true],
        [0, 'v2', false],
      ],
    },
    async stage => {
      const { run, deploy } = await openHost(stage)
      await run(up)
      return [await deploy(up, 3), await deploy(up, 0)]
    },
  )

program('reads the logs in a folder whose app has moved to another folder', { both: 'v2' }, async stage => {
  const { run, running } = await openHost(stage)
  await run(FILE, 'v1')
  await run('down', 'v1')
  await run(FILE, 'v2')
  return running('v1')
})
