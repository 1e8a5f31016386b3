// @module-tag release-0-8-0

import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { builtRelease, RELEASES } from '../../../scripts/releases.mjs'
import { useScenes } from '../../cluster/agent/scene.ts'
import { HUB_KEY, SETUP_ACCESS, urlOf } from '../data/hub-access.mjs'

const open = useScenes()

const WORKER = `
import { connectCluster } from 'conclave'
await (await connectCluster({ closeOnSignal: true })).queue('mail').work({ send() {} })`
const commandOf = (checkout: string): string => join(checkout, 'packages/conclave/bin/conclave.js')

test.each([
  ['replica', /tasks are not judged, because the new release uses a Conclave older than 0\.9\.0/],
  ['agent', /the agent on \S+ is older than 0\.9\.0, so its requests and tasks are not judged/],
])('0.8.0 - a bake names the %s that cannot judge, and proves nothing', async (part, warning) => {
  const old = await builtRelease(RELEASES['0.8.0'])
  const { conclave, path, untilUp } = await open({ 'app/app.mjs': WORKER })
  const oldCommand = { program: commandOf(old) }
  if (part === 'replica') symlinkSync(join(old, 'node_modules'), path('app/node_modules'))
  conclave('up --name web -n 1 -- node app.mjs', { cwd: 'app', ...(part === 'agent' && oldCommand) })
  await untilUp(1)
  const bake = conclave('restart --name web --trial 0 --bake 1s')
  expect([(await bake.ended).code, bake.stderr]).toEqual([0, expect.stringMatching(warning)])
  expect(bake.stderr).toContain('too little traffic to judge')
  const restart = conclave('restart --name web --trial 0', oldCommand)
  expect((await restart.ended).code, restart.stderr).toBe(0)
})

test('0.8.0 - its hub refuses a bake, instead of committing at once', async () => {
  const [old, port, folder] = [await builtRelease(RELEASES['0.8.0']), await freePort(), temporaryFolder()]
  const hub = new TestProcess(
    process.execPath,
    [commandOf(old), 'hub', '--data', folder.path, '--port', String(port), '--dashboard-port', '0'],
    { env: { CONCLAVE_HUB_KEY: HUB_KEY, CONCLAVE_HUB_ACCESS: SETUP_ACCESS } },
  )
  onTestFinished(() => hub.terminate().then(() => folder.remove()))
  await eventually(() => hub.stderr.includes('The hub serves'))
  await using cluster = await connectCluster({ connect: urlOf('setup', [`127.0.0.1:${port}`]) })
  await expect(cluster.restart({ name: 'web', bakeMs: 1_000 })).rejects.toMatchObject({ code: 'HUB_VERSION' })
})
