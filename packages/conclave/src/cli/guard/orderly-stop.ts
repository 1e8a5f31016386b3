import { readlinkSync } from 'node:fs'
import { processGroups, signalProcess } from '@conclave/core'

/** Passes a request to stop on to a program. Its helpers get SIGTERM only after its end, because it may need them to finish. */
export class OrderlyStop {
  readonly #groupId: number
  #state: 'running' | 'asked' | 'ended' = 'running'

  constructor(groupId: number) {
    this.#groupId = groupId
  }

  /** Other signals than SIGTERM go to the whole group, as those of a terminal do. */
  send(name: NodeJS.Signals): void {
    if (name !== 'SIGTERM' || this.#state === 'ended' || !endsByItself(this.#groupId)) {
      processGroups().signal(this.#groupId, name)
      return
    }
    this.#state = 'asked'
    signalProcess(this.#groupId, name)
  }

  onProgramEnded(): void {
    if (this.#state === 'asked') processGroups().signal(this.#groupId, 'SIGTERM')
    this.#state = 'ended'
  }
}

/** A shell runs its trap only after its present command has ended, so that command needs the signal too. */
function endsByItself(pid: number): boolean {
  try {
    return !/\/((ba|da|z|k|mk|a|fi|t?c)?sh|busybox)$/.test(readlinkSync(`/proc/${pid}/exe`))
  } catch {
    // Only Linux names the program, and only to its own user.
    return false
  }
}
