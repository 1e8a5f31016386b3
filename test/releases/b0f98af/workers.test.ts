// @module-tag release-0-5-0

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { eventually, FaultProxy, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { beforeAll, test } from 'vitest'
import { builtRelease } from '../../../scripts/releases.mjs'
import { conclave, disposable } from '../../hub/support/command.ts'
import { TODAY } from '../mixed-cluster.ts'

const WORKER = fileURLToPath(new URL('./key-worker.mjs', import.meta.url))
/** Longer than a lease. */
const OUTAGE_MS = 17_000

const checkouts = { today: TODAY, '0.5.0': '' }
beforeAll(async () => void (checkouts['0.5.0'] = await builtRelease('b0f98af')))

test.concurrent.for([
  ['0.5.0', 'today'],
  ['today', '0.5.0'],
] as const)(
  'a worker of %s under a hub of %s - keeps its key beyond a lease',
  async ([workerRelease, hubRelease], { expect }) => {
    await using folder = temporaryFolder()
    const [data, file, port] = [join(folder.path, 'data'), join(folder.path, 'go'), await freePort()]
    const bin = join(checkouts[hubRelease], 'packages/conclave/bin/conclave.js')
    const flags = ['--data', data, '--port', String(port), '--dashboard-port', '0']
    await using hub = disposable(new TestProcess(process.execPath, [bin, 'hub', ...flags]))
    await eventually(() => hub.stderr.includes('The dashboard'))
    const { stdout } = await conclave(['hub', 'secrets', 'add', 'app', '--data', data])
    const url = /conclave:\/\/[^'\s]+/.exec(stdout)![0]
    await using proxy = await FaultProxy.start({ host: '127.0.0.1', port })
    const main = pathToFileURL(join(checkouts[workerRelease], 'packages/conclave/dist/index.js')).href
    const env = { CONCLAVE_CONNECT: url.replace(`127.0.0.1:${port}`, proxy.connectString) }
    await using worker = disposable(new TestProcess(process.execPath, [WORKER, main], { env }))
    await using cluster = await connectCluster({ connect: url })
    const queue = cluster.queue('q')
    const task = await queue.add('run', file, { orderKey: 'k' })
    await eventually(() => worker.stdout.includes('began'))
    await queue.work(() => 'rival')
    proxy.hold('toServer', 'toClient')
    await (await queue.add('wait', null, { delayMs: OUTAGE_MS })).result()
    proxy.heal()
    writeFileSync(file, '')
    expect(await task.result()).toEqual({ pid: worker.pid, attempt: 1 })
    expect(worker.stdout.match(/began/g)).toHaveLength(1)
  },
)
