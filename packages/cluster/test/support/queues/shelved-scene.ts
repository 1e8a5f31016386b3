import type { ShelfLimits } from '../../../src/queues/shelf/shelf-limits.ts'
import type { Shelf } from '../../../src/queues/ledger/tasks/shelf.ts'
import type { ListTasksOptions } from '../../../src/queues/client/queue.ts'
import { startScene, type Context } from './control-scene.ts'

export const HOUR_MS = 3_600_000
/** A shelf has about ten tasks, and the ledger about sixty. */
export const TINY_SHELVES: ShelfLimits = {
  ledgerBytes: 12_000,
  frontBytes: 3_000,
  shelfBytes: 2_000,
  soonMs: 60_000,
}

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

/** An input such as `bad 7` fails with one of seven patterns, most of them rare. `flow 7` records a step first. */
async function work(input: string, { step }: Context): Promise<string> {
  const [type, text] = input.split(' ')
  const number = Number(text)
  if (type === 'flow') await step('first', () => number)
  if (type !== 'bad' && type !== 'flow') return input
  const cause = number % 3 === 0 ? 'refused' : `reason ${'abcdefghi'[number % 9]}`
  // The size of a real stack would depend on the path of the clone.
  throw Object.assign(new Error(`${cause} for order ${number}`), { stack: '' })
}

/** A cluster with one slot. It has no store until `shelve` is called. */
export async function startShelvedScene({ shelves = TINY_SHELVES, slots = 1 } = {}) {
  const foldLimits = { commits: 200, bytes: 1e6, ageMs: 600_000, shelves }
  const scene = await startScene(work, { foldLimits, slots })
  const { world, queue, does } = scene
  const machine = () => world.leader!.leader!.queues!.machine
  const settle = async (): Promise<void> => {
    await world.advance(2_500)
    await world.until(() => machine().shelving.isBusy && 'shelves keep moving')
  }
  return {
    ...scene,
    machine,
    settle,
    /** The shelves of the leader that have tasks or dead letters. */
    shelves: (): Shelf[] =>
      [...world.auditor.ledger.shelves.values()].flatMap(
        ({ summary }) => machine().reach.shelfOf(summary.firstId) ?? [],
      ),
    reads: () =>
      world.store.requests.filter(({ type, names }) => type === 'get' && names[0]!.startsWith('pages/'))
        .length,
    shelve: () => world.openStore().then(settle),
    /** Leaves the queue paused, with dead letters, remembered ids, and delayed and waiting tasks. */
    async fill(): Promise<void> {
      const keysOf = (at: number) => ({
        key: at % 4 === 0 ? undefined : `k${at % 11}`,
        orderKey: at % 5 === 0 ? `o${at % 3}` : undefined,
      })
      const add = async (count: number, taskOf: (at: number) => { input: string }): Promise<void> => {
        for (let first = 0; first < count; first += 30) {
          const tasks = range(30).map(at => ({ task: at % 7 === 0 ? 'flow' : 'work', ...taskOf(first + at) }))
          await does(queue.addMany(tasks))
          await world.advance(10)
        }
      }
      await add(90, at => ({ input: `${at % 6 === 0 ? 'flow' : 'bad'} ${at}`, attempts: 1, ...keysOf(at) }))
      await add(60, at => ({ input: `good ${at}`, id: `ended-${at}` }))
      await does(queue.drained())
      await does(queue.pause())
      await add(90, at => ({
        input: `later ${at}`,
        key: keysOf(at).key,
        delayMs: (1 + ((at * 7) % 9)) * HOUR_MS,
      }))
      await add(150, at => ({
        input: `next ${at}`,
        ...keysOf(at),
        id: at % 9 === 0 ? `own-${at}` : undefined,
      }))
    },
    /** Follows `next` to the end. */
    async pages(options: ListTasksOptions, between = (): Promise<unknown> | void => {}) {
      const pages = [await does(queue.list(options))]
      for (let after; (after = pages.at(-1)!.next) !== undefined;) {
        await between()
        pages.push(await does(queue.list({ ...options, after })))
      }
      return pages
    },
  }
}

export type ShelvedScene = Awaited<ReturnType<typeof startShelvedScene>>
