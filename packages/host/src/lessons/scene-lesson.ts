import type { Lesson } from '@conclave/gateway'
import { Latest } from './latest.ts'
import type { LessonFolders } from './lesson-folders.ts'

/** One run of a lesson. */
export interface LessonScene<View> {
  readonly view: View
  /** Runs until the signal aborts, and then removes everything that it has started. */
  play(folders: LessonFolders, signal: AbortSignal): Promise<void>
}

/** A lesson that plays a new scene in each run. */
export abstract class SceneLesson<View, Scene extends LessonScene<View>> implements Lesson<unknown, View> {
  readonly #folders: LessonFolders
  /** The scene of the latest run, until that run ends. The controls act on this scene. */
  protected scene: Scene | undefined

  constructor(folders: LessonFolders) {
    this.#folders = folders
  }

  abstract kill(): boolean

  protected abstract createScene(onChange: () => void): Scene

  async *run(_options: unknown, signal: AbortSignal): AsyncGenerator<View> {
    const latest = new Latest()
    const scene = (this.scene = this.createScene(latest.changed))
    try {
      yield* latest.statesDuring(
        ending => scene.play(this.#folders, ending),
        () => scene.view,
        signal,
      )
    } finally {
      if (this.scene === scene) this.scene = undefined
    }
  }
}
