// @module-tag ci

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { start } from '../hub/support/command.ts'
import { EXPECT_ADDITIONS } from './additions.ts'
import { halts } from './data/flows.mjs'
import { SETUP_ACCESS } from './data/hub-access.mjs'
import { connectAs, expectCluster, expectConfiguration, resultsOf, today } from './expect-cluster.ts'
import { dataOf, recordedSince } from './open-data.ts'

test.each(
  recordedSince('0.5.0').flatMap(release => ['data folder', 'backup'].map(source => [source, release])),
)('%s of a hub of %s - has its key, secrets, store, tasks, schedules and job', async (source, release) => {
  await using folder = temporaryFolder()
  const [dataDir, port] = [join(folder.path, 'hub'), await freePort()]
  if (source === 'data folder') cpSync(join(dataOf(release), 'hub'), dataDir, { recursive: true })
  const flags = source === 'backup' ? ['--restore', join(dataOf(release), 'hub.backup')] : []
  await using hub = start(
    ['hub', '--data', dataDir, '--port', String(port), '--dashboard-port', '0', ...flags],
    {
      CONCLAVE_HUB_ACCESS: SETUP_ACCESS,
    },
  )
  await eventually(() => !hub.isRunning || hub.stderr.includes('The hub serves'))
  expect(hub.isRunning, hub.stderr).toBe(true)
  const addresses = [`127.0.0.1:${port}`]
  await using cluster = await connectAs('operator', addresses)
  const { objects } = await cluster.store.get()
  expect(Math.min(objects.pages, objects.values)).toBeGreaterThan(0)

  // A backup of 0.5.0 has no configuration.
  if (source === 'data folder' || release !== 'b0f98af') await expectConfiguration(addresses)
  await EXPECT_ADDITIONS[release]?.(addresses, source)
  await expectCluster(addresses)
  expect(await cluster.queue('paused').task('logged').result()).toEqual(today('logged'))
  const backlog = cluster.queue('backlog')
  const numbers = Array.from({ length: 600 }, (_, at) => at)
  await backlog.work({ halts }, { concurrency: 8 })
  await backlog.resume()
  expect(
    await resultsOf(
      backlog,
      numbers.map(at => `n${at}`),
    ),
  ).toEqual(numbers.map(today))
})
