// Each version of Node.js divides its heap differently.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { create, multi, OPEN_ACL } from '@conclave/protocol'
import { RawSession } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { root } from '../architecture/repository.ts'
import { program } from '../support/programs.ts'
import { Project } from './project.ts'

const QUOTA_EXCEEDED = -125
const urlOf = (path: string): string => pathToFileURL(join(root, 'packages', path)).href

const FILES = {
  // Only a thread can ask Node.js for the default size of the old generation.
  'limits.js': `
    import { isMainThread, resourceLimits, Worker } from 'node:worker_threads'
    import { MemoryGauge } from '${urlOf('core/dist/platform/memory-gauge.js')}'
    import { MAX_HELD_BYTES } from '${urlOf('server/dist/limits.js')}'
    import { startThread } from '${urlOf('cluster/dist/run/heap-limit.js')}'

    const limitMb = new MemoryGauge(() => {}).read().heapLimitBytes / 2 ** 20
    console.log(JSON.stringify({ limitMb, heldMb: MAX_HELD_BYTES / 2 ** 20, ...resourceLimits }))
    const self = new URL(import.meta.url)
    if (isMainThread) startThread(self, {}, 100).on('exit', () => new Worker(self))`,
  'leak.js': `
    import { isMainThread } from 'node:worker_threads'
    import { startThread } from '${urlOf('cluster/dist/run/heap-limit.js')}'

    if (isMainThread) startThread(new URL(import.meta.url), {}, 64).on('error', error => console.log(error.code))
    else for (const kept = []; ; ) kept.push(JSON.parse('[' + '0,'.repeat(1_000) + '0]'))`,
}

for (const { name, tags, node } of [
  { name: 'this Node.js', tags: ['ci'], node: process.execPath },
  { name: 'Node.js 20', tags: ['ci', 'node-20'], node: program('node-20', 'node') },
  { name: 'Node.js 22', tags: ['node-22'], node: program('node-22', 'node') },
  { name: 'Node.js 24', tags: ['ci', 'node-24'], node: program('node-24', 'node') },
])
  describe(`on ${name}`, { tags }, () => {
    async function run(...args: string[]): Promise<string[]> {
      await using project = new Project()
      project.write(FILES)
      return await project.run([node, ...args])
    }

    async function limitsWith(...flags: string[]) {
      const [main, task, thread] = (await run(...flags, 'limits.js')).map(line => JSON.parse(line))
      expect(task.limitMb).toBe(100)
      expect(thread.limitMb).toBeCloseTo(main.limitMb, 0)
      return { ...main, defaultMb: thread.maxOldGenerationSizeMb }
    }

    test.each([[[]], [['--max-semi-space-size=100']]])(
      'heap - the gauge finds the default limit with %j',
      async flags => {
        const { limitMb, defaultMb } = await limitsWith(...flags)
        expect(limitMb).toBeCloseTo(defaultMb, 0)
      },
    )

    test('heap - the limits follow --max-old-space-size', async () => {
      const { limitMb, heldMb } = await limitsWith('--max-old-space-size=256')
      expect(limitMb).toBe(256)
      expect(heldMb).toBeLessThanOrEqual(76)
    })

    // Node.js 20 lacks the flag.
    if (node === process.execPath ? !process.version.startsWith('v20.') : !tags.includes('node-20'))
      test('heap - the limits follow --max-old-space-size-percentage', async () => {
        const flag = '--max-old-space-size-percentage=7.5'
        const [total] = await run(
          flag,
          '--max-semi-space-size=1',
          '-p',
          'v8.getHeapStatistics().heap_size_limit',
        )
        expect((await limitsWith(flag)).limitMb).toBe(Number(total) / 2 ** 20 - 3)
      })

    test("heap - a task's thread that fills its heap leaves the process alive", async () => {
      expect(await run('leak.js')).toEqual(['ERR_WORKER_OUT_OF_MEMORY'])
    })

    // The larger heap is slow to fill, so only one version gets it.
    for (const heapMb of node === process.execPath ? [64, 256] : [64])
      test(`heap - a full server with ${heapMb} MiB refuses writes`, { tags: ['full'] }, async () => {
        await using project = new Project()
        const bin = join(root, 'packages/server/dist/program/bin.cjs')
        const host = '127.0.0.1'
        const server = project.start([
          node,
          `--max-old-space-size=${heapMb}`,
          bin,
          '--data-dir=data',
          `--host=${host}`,
          '--port=0',
        ])
        const port = Number(await server.line(line => /"port":(\d+)/.exec(line)?.[1]))
        await using session = await RawSession.connect({ host, port }, { timeoutMs: 40_000 })
        const znode = { data: null, acl: OPEN_ACL, flags: 0 }
        for (let round = 0; ; round++) {
          const ops = Array.from({ length: 5_000 }, (_, i) => ({
            op: 'create' as const,
            path: `/${round}-${i}`,
            ...znode,
          }))
          const { response } = await session.call(multi, { ops })
          if (response!.results[0]!.op === 'error') break
        }
        expect((await session.call(create, { path: '/more', ...znode })).errorCode).toBe(QUOTA_EXCEEDED)
      })
  })
