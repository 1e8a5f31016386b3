// @module-tag release-0-3-0
// @module-tag release-0-4-0

import { beforeAll, expect, test } from 'vitest'
import { builtRelease } from '../../scripts/releases.mjs'
import { mixedCluster, TODAY } from './mixed-cluster.ts'

const OLD = ['a778c4c', '701fe708']
const checkouts = { today: TODAY }

beforeAll(async () => {
  for (const commit of OLD) checkouts[commit] = await builtRelease(commit)
})

for (const commit of OLD) {
  for (const [client, leader] of [
    [commit, 'today'],
    ['today', commit],
  ])
    test(`dead letters - a program of ${client} follows, retries and discards them under a leader of ${leader}`, async () => {
      await using scene = await mixedCluster()
      await scene.join(checkouts[leader], 'a')
      await using program = await scene.connectWith(checkouts[client])
      const queue = program.queue('q')
      await queue.stats()
      const failures = queue.failures()
      const first = failures.next()
      // A new program needs a second request to follow an old leader.
      await queue.stats()
      await queue.stats()
      const { id } = await queue.add('fails', 1, { attempts: 1 })
      const failure = { id, attempt: 1, workerId: 'a', error: { message: expect.any(String) } }
      expect((await first).value).toMatchObject(failure)
      expect(await queue.retryDead()).toBe(1)
      expect((await failures.next()).value).toMatchObject(failure)
      await failures.return()
      expect(await queue.discardDead()).toBe(1)
      expect(await queue.stats()).toMatchObject({ dead: 0 })
    })

  test(`a leader of ${commit} takes over exact backoffs and run times, and refuses the new filters`, async () => {
    await using scene = await mixedCluster()
    await using cluster = await scene.connectWith(TODAY)
    const [queue, backoff] = [cluster.queue('q'), { delayMs: 5, jitter: false }]
    const node = await scene.join(TODAY, 'new')
    await scene.join(checkouts[commit], 'old')
    const ended = await queue.add('echo', 1, { backoff: { delayMs: 5 } })
    await ended.result()
    await queue.pause()
    const waiting = await queue.add('echo', 2, { backoff, key: 'k' })
    await cluster.schedule('yearly', '0 3 1 1 *', 'echo', 3, { backoff })
    await node.kill()
    await expect(queue.cancelAll({ key: 'k', matchOwnIds: false })).rejects.toThrow('too old')
    await expect(cluster.queues.tasks({ queues: ['r'] })).rejects.toThrow('too old')
    await queue.resume()
    expect([(await ended.info()).result, await waiting.result()]).toEqual([1, 2])
    const job = await cluster.job((await cluster.schedules.runNow('yearly')).jobId)
    expect((await job.results().next()).value).toMatchObject({ value: 3 })
    await using program = await scene.connectWith(checkouts[commit])
    expect(await program.schedules.list()).toHaveLength(1)
  })
}
