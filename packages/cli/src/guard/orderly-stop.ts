import { readlinkSync } from 'node:fs'
import { membersOfGroup, nodeClock, processGroups, signalProcess, sleep, type Timer } from '@conclave/core'

/** Equals the grace period that an agent gives a program. */
export const DEFAULT_CHILDREN_DELAY_MS = 35_000
/** After the end of the first process, a parent delays the SIGTERM for its children by at most this time. */
const MAX_DELAY_MS = 5_000
const POLL_MS = 50

/**
 * Passes a request to stop on to a program. The program may need its children to finish, so they get SIGTERM after its end. It may
 * also wait for them, so they get SIGTERM after `childrenDelayMs` at the latest.
 */
export class OrderlyStop {
  readonly #groupId: number
  readonly #childrenDelayMs: number
  /** The children that have got SIGTERM. Many programs take a second one as an order to exit at once. */
  readonly #asked = new Set<number>()
  #timer: Timer | undefined
  #state: 'running' | 'asked' | 'ended' = 'running'

  constructor(groupId: number, childrenDelayMs: number = DEFAULT_CHILDREN_DELAY_MS) {
    this.#childrenDelayMs = childrenDelayMs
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
    if (this.#childrenDelayMs < Infinity)
      this.#timer ??= nodeClock.setTimer(this.#childrenDelayMs, () => this.#askChildren(), { unref: true })
  }

  /** Resolves when the request has reached all other processes. */
  async onProgramEnded(): Promise<void> {
    const wasAsked = this.#state === 'asked'
    this.#state = 'ended'
    this.#timer?.cancel()
    if (wasAsked) await this.#askParentsFirst()
  }

  #askChildren(): void {
    const members = membersOfGroup(this.#groupId)
    if (members === undefined) return void processGroups().signal(this.#groupId, 'SIGTERM')
    for (const { pid } of members) if (pid !== this.#groupId) this.#ask(pid)
  }

  #ask(pid: number): void {
    this.#asked.add(pid)
    signalProcess(pid, 'SIGTERM')
  }

  /** The first process may have been a wrapper such as `npm start`, which ends before the real program. */
  async #askParentsFirst(): Promise<void> {
    const deadlineMs = nodeClock.nowMs() + MAX_DELAY_MS
    for (;;) {
      const members = membersOfGroup(this.#groupId)
      if (members === undefined) return void processGroups().signal(this.#groupId, 'SIGTERM')
      const parents = new Map(members.map(({ pid, parent }) => [pid, parent]))
      const isLate = nodeClock.nowMs() >= deadlineMs
      const shells = new Set<number>()
      for (const [pid, parent] of parents) {
        const mustWait = parents.has(parent) && !shells.has(parent) && !isLate
        if (this.#asked.has(pid) || mustWait) continue
        if (!endsByItself(pid)) shells.add(pid)
        this.#ask(pid)
      }
      if (members.every(({ pid }) => this.#asked.has(pid))) return
      await sleep(nodeClock, POLL_MS)
    }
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
