import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { deferred } from '@conclave/core'

/** The temporary folders of running lessons. A lesson removes its folder last, after all of its processes have ended. */
export class LessonFolders {
  readonly #removals = new Set<Promise<void>>()

  async create(): Promise<{ readonly path: string } & AsyncDisposable> {
    const path = await mkdtemp(join(tmpdir(), 'conclave-lesson-'))
    const removal = deferred()
    this.#removals.add(removal.promise)
    const remove = (): Promise<void> =>
      rm(path, { recursive: true, force: true }).finally(() => {
        this.#removals.delete(removal.promise)
        removal.resolve()
      })
    return { path, [Symbol.asyncDispose]: remove }
  }

  /** Resolves when the present folders are gone. */
  async removed(): Promise<void> {
    await Promise.all(this.#removals)
  }
}
