import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, temporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'
import { start } from '../../hub/support/command.ts'
import { halts } from '../data/flows.mjs'
import { SETUP_ACCESS } from '../data/hub-access.mjs'
import { connectAs, expectCluster, expectConfiguration, resultsOf, today } from './expect-cluster.ts'

const DATA = fileURLToPath(new URL('./data', import.meta.url))

test.each(['data folder', 'backup'])(
  '%s of a hub of b0f98af - has its key, secrets, store, tasks, schedules and job',
  async source => {
    await using folder = temporaryFolder()
    const [dataDir, port] = [join(folder.path, 'hub'), await freePort()]
    if (source === 'data folder') cpSync(join(DATA, 'hub'), dataDir, { recursive: true })
    const flags = source === 'backup' ? ['--restore', join(DATA, 'hub.backup')] : []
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

    // A backup of that release has no configuration.
    if (source === 'data folder') await expectConfiguration(addresses)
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
  },
)
