import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { MODES, TaskCluster } from '../support/task-cluster.ts'

const tasks = new URL('../support/frozen-tasks.js', import.meta.url)

const stateOf = (pid: number): string => String(execFileSync('ps', ['-o', 'stat=', '-p', String(pid)])).trim()

test.each(MODES)(
  'a thawed worker with $mode begins no step and no task of its old session',
  async ({ threads }) => {
    await using scene = await TaskCluster.start({ tasks: [] })
    await eventually(() => scene.nodes[0]!.role === 'leader')
    const options = JSON.stringify({ nodeId: 'frozen', slots: 3, threads, labels: ['frozen'] })
    const worker = new TestProcess(process.execPath, [
      fileURLToPath(tasks),
      scene.connect,
      scene.path(''),
      options,
    ])
    onTestFinished(async () => void (await worker.kill()))
    await worker.line(line => line === 'joined' || undefined)
    const queue = scene.cluster.queue('q')
    const input = { trace: scene.path('trace'), gate: scene.path('gate') }
    const added = [await queue.add('flow', input), await queue.add('gated', input)]
    const before = ['between frozen', 'first frozen', 'gated frozen']
    await eventually(() => expect(scene.lines('trace').sort()).toEqual(before))

    process.kill(worker.pid, 'SIGSTOP')
    // On a busy machine, its threads go on until one of them has got the signal.
    await eventually(() => stateOf(worker.pid).startsWith('T'), { what: 'the freeze' })
    // The idle slot gets this task, and the worker finds it when it thaws.
    added.push(await queue.add('note', input))
    scene.write('gate')
    await scene.join({ tasks, nodeId: 'other', threads: 1 })
    await Promise.all(added.map(task => task.result()))
    await eventually(async () =>
      (await scene.cluster.status()).workers.every(({ pid }) => pid !== worker.pid),
    )
    process.kill(worker.pid, 'SIGCONT')

    const fresh = await queue.add('note', { trace: scene.path('fresh') }, { needs: ['frozen'] })
    expect(await fresh.result()).toBe('frozen')
    expect(
      scene
        .lines('trace')
        .filter(line => line.endsWith('frozen'))
        .sort(),
    ).toEqual(before)
  },
)
