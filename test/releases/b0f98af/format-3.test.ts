// @module-tag release-0-5-0

import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { beforeAll, expect, test } from 'vitest'
import { builtRelease } from '../../../scripts/releases.mjs'
import { conclave, disposable } from '../../hub/support/command.ts'
import { mixedCluster, TODAY } from '../mixed-cluster.ts'

let old
beforeAll(async () => void (old = await builtRelease('b0f98af')))

const failureTask = { task: 'echo' }

async function expectRefusals(cluster, reason: string) {
  const queue = cluster.queue('q')
  await queue.stats()
  await expect(queue.configure({ failureTask })).rejects.toThrow(`failure tasks ${reason}`)
  await queue.configure({ failureTask: null })
  const [late, plain] = [queue.add('echo', 1, { expiresInMs: 1_000 }), queue.add('echo', 2)]
  await expect(late).rejects.toThrow(`expiresInMs and expiresAt ${reason}`)
  await plain
  const schedule = cluster.schedule('codes', '0 3 1 1 *', 'echo', 1, { queue: 'q', expiresInMs: 1_000 })
  await expect(schedule).rejects.toThrow('expiresInMs')
}

test('node of 0.5.0 - makes the features of version 3 wait, as a follower and as the leader', async () => {
  await using scene = await mixedCluster()
  const leader = await scene.join(TODAY, 'new')
  await scene.join(old, 'old')
  await expectRefusals(scene.cluster, 'cannot be used while node old runs Conclave 0.5.0')
  await leader.terminate(60_000)
  await expectRefusals(scene.cluster, 'need a leader of 0.6.0 or later')
})

test('node of 0.5.0 - serves no queues in version 3, and says why', async () => {
  await using scene = await mixedCluster()
  const queue = scene.cluster.queue('q')
  const leader = await scene.join(TODAY, 'new')
  await queue.configure({ failureTask, isPaused: true })
  await queue.add('fails', 1, { attempts: 1 })
  const node = await scene.join(old, 'old')
  await leader.terminate(60_000)
  await eventually(() => node.stderr.includes('this leader cannot serve the queues'))
  await node.terminate(60_000)
  await scene.join(TODAY, 'newer')
  await queue.resume()
  await queue.drained()
  expect(await queue.stats()).toMatchObject({ dead: 1, succeeded: 1 })
})

test('conclave downgrade 0.5.0 - names the features of version 3', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  await scene.join(TODAY, 'new')
  await (await cluster.queue('q').add('echo', 1)).result()
  const expectEnd = async (code: number, text: string) =>
    expect(await scene.run('downgrade', '0.5.0')).toEqual({ code, text: expect.stringContaining(text) })
  await expectEnd(0, 'is ready')
  await cluster.schedule('codes', '0 3 1 1 *', 'echo', 1, { queue: 'q', expiresInMs: 1_000 })
  await expectEnd(1, "the schedule 'codes' has expiresInMs")
  await cluster.schedules.remove('codes')
  await cluster.queue('q').configure({ failureTask })
  await expectEnd(1, 'a queue has a failureTask')
})

test('hub of 0.5.0 - gets no feature of version 3', async () => {
  await using folder = temporaryFolder()
  const data = join(folder.path, 'data')
  const flags = ['--data', data, '--port', String(await freePort()), '--dashboard-port', '0']
  const bin = join(old, 'packages/conclave/bin/conclave.js')
  await using hub = disposable(new TestProcess(process.execPath, [bin, 'hub', ...flags]))
  await eventually(() => hub.stderr.includes('The dashboard'))
  const { stdout } = await conclave(['hub', 'secrets', 'add', 'app', '--data', data])
  await using cluster = await connectCluster({ connect: /conclave:\/\/[^'\s]+/.exec(stdout)![0] })
  await expectRefusals(cluster, 'need a leader of 0.6.0 or later')
})
