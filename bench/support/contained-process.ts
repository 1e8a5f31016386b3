import { readFileSync } from 'node:fs'
import { TestProcess } from '@conclave/testing'

/** Runs the command behind it in a new pid namespace, as a container does. No other process can then prove its death. */
export const CONTAINER = ['unshare', '--pid', '--mount-proc', '--kill-child']

/** A process whose command includes `CONTAINER`. `unshare` forwards no signal, so this class signals its child. */
export class ContainedProcess extends TestProcess {
  /** Called before each signal. */
  onSignal: (signal: NodeJS.Signals) => void = () => {}

  override signal(signal: NodeJS.Signals): void {
    if (!this.isRunning) return
    this.onSignal(signal)
    // `--kill-child` passes SIGKILL on. An early SIGSTOP may have stopped `unshare` itself.
    if (signal === 'SIGKILL' || !this.#signalChild(signal) || signal === 'SIGCONT') super.signal(signal)
  }

  /** Returns false if there is no child yet, or none any more. */
  #signalChild(signal: NodeJS.Signals): boolean {
    try {
      const child = Number.parseInt(readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, 'latin1'))
      return child > 0 && process.kill(child, signal)
    } catch (error) {
      if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) return false
      throw error
    }
  }
}
