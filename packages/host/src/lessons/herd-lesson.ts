import type { HerdOptions, HerdView, Lesson } from '@conclave/gateway'
import { EmbeddedEngine } from '@conclave/launcher'
import { CrowdProcess } from './crowd-process.ts'
import { Latest } from './latest.ts'
import type { LessonFolders } from './lesson-folders.ts'

/**
 * Shows the herd effect with two elections. When the leader ends, the first election notifies all candidates, and the
 * second notifies only the next candidate. The lesson starts and stops its own server.
 */
export class HerdLesson implements Lesson<HerdOptions, HerdView> {
  readonly #folders: LessonFolders
  #crowds: readonly CrowdProcess[] = []

  constructor(folders: LessonFolders) {
    this.#folders = folders
  }

  async *run({ candidates }: HerdOptions, signal: AbortSignal): AsyncGenerator<HerdView> {
    await using folder = await this.#folders.create()
    const engine = new EmbeddedEngine(folder.path)
    let crowds: readonly CrowdProcess[] = []
    try {
      const [server] = await engine.resolve(signal)
      const latest = new Latest()
      const [all, predecessor] = (['all', 'predecessor'] as const).map(
        watch => new CrowdProcess({ server: server!, watch, candidates }, latest.changed),
      ) as [CrowdProcess, CrowdProcess]
      crowds = this.#crowds = [predecessor, all]
      yield* latest.states(() => ({ all: all.view, predecessor: predecessor.view }), signal)
    } finally {
      if (this.#crowds === crowds) this.#crowds = []
      await Promise.all(crowds.map(crowd => crowd.close()))
      await engine.stop()
    }
  }

  kill(): boolean {
    const crowds = this.#crowds
    if (crowds.length === 0 || !crowds.every(({ view }) => view.isQuiet)) return false
    void killEach(crowds)
    return true
  }
}

/** The elections take turns, because they share a server: the herd would delay the other election. */
async function killEach(crowds: readonly CrowdProcess[]): Promise<void> {
  for (const crowd of crowds) await crowd.kill()
}
