import type { DistributionView, Lesson } from '@conclave/gateway'
import { EmbeddedEngine } from '@conclave/launcher'
import { Latest } from './latest.ts'
import type { LessonFolders } from './lesson-folders.ts'
import { Way } from './way.ts'

/**
 * Runs the same job on three small clusters, which distribute its tasks in different ways. A kill hits two processes of each
 * cluster. The clusters share a server, which ends with the lesson.
 */
export class DistributionLesson implements Lesson<unknown, DistributionView> {
  readonly #folders: LessonFolders
  #ways: readonly Way[] = []

  constructor(folders: LessonFolders) {
    this.#folders = folders
  }

  async *run(_options: unknown, signal: AbortSignal): AsyncGenerator<DistributionView> {
    await using folder = await this.#folders.create()
    const latest = new Latest()
    const ways = (['static', 'fixed-leader', 'elected'] as const).map(
      distribution => new Way(distribution, latest.changed),
    )
    this.#ways = ways
    // With a static distribution, a node that comes later gets no tasks. The jobs start together, so that people can compare them.
    const start = Promise.all(ways.map(({ ready }) => ready))
    let runs: readonly Promise<void>[] = []
    const runAll = (ending: AbortSignal): Promise<unknown> =>
      Promise.all((runs = ways.map(way => way.run(folder.path, start, ending))))
    try {
      yield* latest.statesDuring(runAll, () => ({ ways: ways.map(({ view }) => view) }), signal)
    } finally {
      if (this.#ways === ways) this.#ways = []
      await Promise.allSettled(runs)
      await new EmbeddedEngine(folder.path).stop()
    }
  }

  kill(): boolean {
    const ways = this.#ways
    if (ways.length === 0 || !ways.every(({ isRunning }) => isRunning)) return false
    for (const way of ways) way.kill()
    return true
  }
}
