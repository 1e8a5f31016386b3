import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { ConclaveError, deferred } from '@conclave/core'
import type { ElectionView } from '@conclave/gateway'
import { builtProgram } from '../base/built-module.ts'
import type { CrowdSettings } from './crowd.ts'

/** Runs the program `crowd.ts`. */
export class CrowdProcess {
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>
  #view: ElectionView = { candidates: 0, isQuiet: false, lastEnd: null }
  #quiet = deferred()

  /** Calls `onChange` at each new state, and when the process has ended. */
  constructor(settings: CrowdSettings, onChange: () => void) {
    this.#child = fork(fileURLToPath(builtProgram('crowd')), [JSON.stringify(settings)], {
      stdio: ['ignore', process.stderr.fd, process.stderr.fd, 'ipc'],
    })
    this.#child.on('message', view => {
      this.#view = view as ElectionView
      if (this.#view.isQuiet) this.#quiet.resolve()
      onChange()
    })
    this.#ended = once(this.#child, 'exit').then(() => {
      this.#quiet.resolve()
      onChange()
    })
  }

  /** The present state. Throws `ConclaveError` if the process has died. */
  get view(): ElectionView {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) {
      throw new ConclaveError('the process with the candidates has died: start the lesson again', {
        code: 'LESSON_DIED',
      })
    }
    return this.#view
  }

  /** Ends the leader's session. Resolves when there is another leader and all others wait. */
  kill(): Promise<void> {
    this.#quiet = deferred()
    this.#view = { ...this.#view, isQuiet: false }
    // A process that has just died gets no message.
    this.#child.send('kill', () => {})
    return this.#quiet.promise
  }

  /** Resolves when the process has ended. */
  async close(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#ended
  }
}
