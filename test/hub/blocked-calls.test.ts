import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { describe, test } from 'vitest'
import { disposable } from './support/command.ts'
import { hubScene } from './support/scene.ts'

const PROGRAM = fileURLToPath(new URL('./support/blocks.mjs', import.meta.url))
const BLAME = /hub .*is away|gone silent|no leader/

async function startWorker(url: string) {
  const worker = start(url, 'worker')
  await worker.line(line => line === 'ready' || undefined)
  return worker
}

function start(url: string, ...args: string[]) {
  return disposable(new TestProcess(process.execPath, [PROGRAM, ...args], { env: { CONCLAVE_CONNECT: url } }))
}

const runsOf = ({ stdout }) => stdout.match(/^(begins|aborts)$/gm)

test.concurrent('a restart of the hub costs a running call no attempt', async ({ expect }) => {
  await using scene = await hubScene()
  await using worker = await startWorker(scene.url)
  const cluster = await scene.connect()
  const answer = cluster.call('wait', null, { attempts: 1 })
  await worker.line(line => line === 'begins' || undefined)
  await scene.hub.close()
  await scene.start()
  await cluster.call('release')
  expect([await answer, runsOf(worker)]).toEqual([1, ['begins']])
})

// Both sides give a tunnel up after 20 s.
describe.for([11_000, 24_000])('a block of %i ms', blockMs => {
  test.concurrent('in a handler costs no call an attempt, and blames no hub', async ({ expect }) => {
    await using scene = await hubScene()
    await using worker = await startWorker(scene.url)
    const cluster = await scene.connect()
    const first = cluster.call('block', blockMs, { attempts: 1 })
    await worker.line(line => line === 'begins' || undefined)
    const second = cluster.call('block', 1, { attempts: 1 })
    expect(await Promise.all([first, second])).toEqual([1, 1])
    expect(runsOf(worker)).toEqual(['begins', 'begins'])
    expect(worker.stdout).not.toMatch(BLAME)
  })

  test.concurrent('in a caller aborts no handler, and blames no hub', async ({ expect }) => {
    await using scene = await hubScene()
    await using worker = await startWorker(scene.url)
    await using caller = start(scene.url, 'caller', String(blockMs))
    await eventually(() => worker.stdout.includes('begins'))
    process.kill(caller.pid, 'SIGUSR2')
    await caller.ended
    expect(caller.stdout).toContain('answer 1')
    expect(caller.stdout).not.toMatch(BLAME)
    expect(caller.stdout).toContain('late 1')
    expect(runsOf(worker)).toEqual(['begins', 'begins'])
  })
})

test.concurrent('a block beyond maxBlockedMs moves its call to another worker', async ({ expect }) => {
  await using scene = await hubScene()
  const worker = await scene.worker({ maxBlockedMs: 1_000 })
  const cluster = await scene.connect()
  const answer = cluster.call('run', { name: 'call', file: join(scene.folder, 'never') })
  await worker.line(line => line === 'began call' || undefined)
  await cluster.queue('q').work({ run: (_, { attempt }) => attempt })
  expect(await answer).toBe(2)
})

test.concurrent('a row of short blocks blames no hub', async ({ expect }) => {
  await using scene = await hubScene()
  await using worker = await startWorker(scene.url)
  const queue = (await scene.connect()).queue('q')
  const tasks = await queue.addMany(Array(8).fill({ task: 'block', input: 1_200 }))
  await Promise.all(tasks.map(task => task.result()))
  expect(worker.stdout).not.toMatch(BLAME)
})

test.concurrent('a frozen worker starts no task that has expired meanwhile', async ({ expect }) => {
  await using scene = await hubScene()
  await using worker = await startWorker(scene.url)
  const cluster = await scene.connect()
  await (await cluster.queue('q').add('block', 1)).result()
  process.kill(worker.pid, 'SIGSTOP')
  const [task, timer] = [
    await cluster.queue('q').add('block', 1, { expiresInMs: 1_000 }),
    await cluster.queue('unserved').add('block', 1, { expiresInMs: 1_200 }),
  ]
  await timer.result().catch(() => {})
  process.kill(worker.pid, 'SIGCONT')
  await expect(task.result()).rejects.toMatchObject({ error: { code: 'TASK_EXPIRED' } })
  expect(runsOf(worker)).toEqual(['begins'])
})
