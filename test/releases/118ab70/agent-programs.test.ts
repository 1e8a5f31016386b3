// 0.9.0 scripts around `up --detach` that could notice a corrected result.

import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { runProcess } from '../../support/conclave.ts'
import { programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.9.0')
const APP = "console.log('runs'); process.send('ready'); setInterval(() => {}, 1000)"

/** Runs `up` and `down` in a folder, and resolves with the exit code of `up`. */
async function upAndDown(stage: Stage, folder: string): Promise<number | null> {
  const options = { cwd: stage.path(folder), env: { ...stage.env, PWD: stage.path(folder) } }
  const { code } = await runProcess([process.execPath, stage.bin, 'up', 'apps.json', '--detach'], options)
  await runProcess([process.execPath, stage.bin, 'down'], options)
  return code
}

program('deploys a broken ecosystem file with down and up', { old: 0, today: 1 }, async stage => {
  await stage.server()
  for (const folder of ['v1', 'v2']) mkdirSync(stage.path(folder))
  stage.write('v1/app.cjs', APP)
  stage.write('v1/apps.json', '{ "script": "app.cjs", "wait_ready": true }')
  stage.write('v2/apps.json', '{')
  symlinkSync('v1', stage.path('current'))
  await upAndDown(stage, 'current')
  rmSync(stage.path('current'))
  symlinkSync('v2', stage.path('current'))
  return upAndDown(stage, 'current')
})

program(
  'names log files that differ only in a number',
  { old: ['api-0.log', 'bot-0.log'], today: ['api-8001-0.log', 'api-8002-0.log', 'bot-0.log'] },
  async stage => {
    await stage.server()
    stage.write('app.cjs', APP)
    const common = { script: 'app.cjs', instances: 1, wait_ready: true }
    const apps = ['api-8001', 'api-8002', 'bot-1'].map(name => ({ ...common, name, out_file: `${name}.log` }))
    stage.write('apps.json', JSON.stringify(apps))
    await upAndDown(stage, '')
    return readdirSync(stage.path(''))
      .filter(name => name.endsWith('.log'))
      .sort()
  },
)
