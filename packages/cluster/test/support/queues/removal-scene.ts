import { codeOf } from '@conclave/core'
import { expect } from 'vitest'
import { ARCHIVE_LIMITS } from '../../../src/queues/archive/archive-machine.ts'
import type { AddOptions } from '../../../src/queues/client/queue.ts'
import type { QueuedTask } from '../../../src/queues/client/queued-task.ts'
import type { FoldLimits } from '../../../src/queues/machine/queue-machine.ts'
import { parseTaskId } from '../../../src/base/tasks/task-id.ts'
import { die, startScene, type Context } from './control-scene.ts'
import { range } from './shelved-scene.ts'

/** Where most tasks and outcomes are after `fill`. */
export const PLACES = ['the log', 'pages', 'the store'] as const
export const ALL_STATES = [
  'waiting',
  'delayed',
  'running',
  'parked',
  'dead',
  'succeeded',
  'failed',
  'cancelled',
] as const

const LIMITS = {
  commits: 1_000,
  bytes: 1e6,
  ageMs: 600_000,
  shelves: { ledgerBytes: 2_000, frontBytes: 400, shelfBytes: 1_500, soonMs: 60_000 },
  archive: { ...ARCHIVE_LIMITS, bytes: 1_000, bundleBytes: 2_000 },
}

function work(input: string, context: Context): unknown {
  if (input.startsWith('dead')) die()
  if (input.startsWith('parked')) return context.waitFor('never')
  return input.startsWith('running') ? new Promise(() => {}) : input
}

export async function startRemovalScene(place: (typeof PLACES)[number], limits: Partial<FoldLimits> = {}) {
  const scene = await startScene(work, { foldLimits: { ...LIMITS, ...limits } })
  const { world, queue, does } = scene
  if (place === 'the store') await world.openStore()
  const service = () => world.leader!.leader!.queues!
  const fold = (): Promise<void> => does(service().rewrite(new Set()))
  const znodesBelow = async (path: string): Promise<string[]> => {
    const [{ data }, { children }] = await Promise.all([world.zk.getData(path), world.zk.getChildren(path)])
    return [String(data), ...(await Promise.all(children.map(name => znodesBelow(`${path}/${name}`)))).flat()]
  }
  return {
    ...scene,
    fold,
    ledger: () => service().ledger,
    isShelved: ({ id }: QueuedTask) => service().ledger.shelves.withId(parseTaskId(id)!) !== undefined,
    stateOf: (task: QueuedTask) => does(task.info().then(({ state }) => state, codeOf)),
    isTaken: async (id: string) => (await does(queue.add('work', 'again', { id, delayMs: 1e9 }))).isDuplicate,
    /** Adds 30 tasks that reach this state. The task 7 has the own id `dead-7`, and the input `dead #7#`. */
    async fill(
      state: (typeof ALL_STATES)[number],
      optionsOf = (_at: number): AddOptions & { input?: string } => ({}),
    ) {
      const waits = { delayed: { delayMs: 1e9 }, waiting: { needs: ['gpu'] } }[state as string]
      const taskOf = (at: number) => ({
        task: 'work',
        input: `${state} #${at}#`,
        id: `${state}-${at}`,
        ...waits,
        ...optionsOf(at),
      })
      const tasks: QueuedTask[] = []
      for (const first of [0, 10, 20]) {
        tasks.push(...(await does(queue.addMany(range(10).map(at => taskOf(first + at))))))
        await (waits === undefined ? does(queue.drained()) : world.advance(100))
        if (place !== 'the log') await fold()
      }
      await world.advance(3_000)
      const { outcomes, archive } = service().ledger
      if (state === 'succeeded')
        expect([outcomes.size > 0, archive.volumes.length > 0]).toEqual([
          place === 'the log',
          place === 'the store',
        ])
      return tasks
    },
    /** All that the znodes of the queues and the objects of the store contain. Small pages are not compressed. */
    async storedText(): Promise<string> {
      const objects = await does(Promise.all(world.store.pages().map(world.auditor.readObject)))
      const znodes = await does(znodesBelow(world.layout.queues.root))
      return [...znodes, ...objects.map(found => ('data' in found ? String(found.data) : ''))].join()
    },
  }
}
