import { readdir, readFile } from 'node:fs/promises'
import { nodeClock, type Timer } from '@conclave/core'
import { PROGRAM_GRACE_MS, PROGRAM_VARIABLE } from '../base/tasks/task-abort.ts'

type Signal = 'SIGTERM' | 'SIGKILL'

/** Ends the programs that attempts have started, with all their descendants. It finds them in Linux's `/proc`. */
export class Programs {
  /** With the id of an attempt, the value of `PROGRAM_VARIABLE` in its programs. */
  readonly mark: string
  /** The signals for the next search, by attempt. One search serves all attempts that have ended meanwhile. */
  #due = new Map<number, Signal>()
  readonly #timers = new Map<number, Timer>()
  #searching: Promise<void> = Promise.resolve()

  /** `id` identifies this node's process. */
  constructor(id: string) {
    this.mark = `${id}/`
  }

  /** Sends SIGTERM, and SIGKILL soon afterwards. */
  end(attemptId: number): void {
    if (this.#timers.has(attemptId)) return
    this.#timers.set(
      attemptId,
      nodeClock.setTimer(PROGRAM_GRACE_MS, () => void this.kill([attemptId])),
    )
    this.#signal(attemptId, 'SIGTERM')
  }

  /** Resolves when the signals are sent. The default is all attempts whose programs have got SIGTERM. */
  kill(attemptIds: readonly number[] = [...this.#timers.keys()]): Promise<void> {
    for (const id of attemptIds) {
      this.#timers.get(id)?.cancel()
      this.#timers.delete(id)
      this.#signal(id, 'SIGKILL')
    }
    return this.#searching
  }

  #signal(attemptId: number, signal: Signal): void {
    if (this.#due.size === 0) this.#searching = this.#searching.then(() => this.#search())
    if (this.#due.get(attemptId) !== 'SIGKILL') this.#due.set(attemptId, signal)
  }

  async #search(): Promise<void> {
    const due = this.#due
    this.#due = new Map()
    const processes = await listProcesses(`${PROGRAM_VARIABLE}=${this.mark}`)
    for (const pid of processes.keys()) {
      // A program may clear the environment of its children. The limit guards against a cycle of reused ids.
      let found = processes.get(pid)
      for (
        let depth = 0;
        found !== undefined && found.attemptId === undefined && depth < processes.size;
        depth++
      )
        found = processes.get(found.parent)
      const signal = due.get(found?.attemptId ?? 0)
      try {
        if (signal !== undefined) process.kill(pid, signal)
      } catch {
        // The program has ended, or belongs to another user.
      }
    }
  }
}

interface ListedProcess {
  readonly parent: number
  readonly attemptId: number | undefined
}

async function listProcesses(prefix: string): Promise<Map<number, ListedProcess>> {
  const processes = new Map<number, ListedProcess>()
  const read = (path: string): Promise<string> => readFile(path, 'latin1').catch(() => '')
  for (const name of await readdir('/proc').catch(() => [])) {
    if (!/^\d+$/.test(name)) continue
    const [stat, environment] = await Promise.all([read(`/proc/${name}/stat`), read(`/proc/${name}/environ`)])
    const variable = environment.split('\0').find(pair => pair.startsWith(prefix))
    // See proc(5). The name is in parentheses and may contain anything. The state and the parent follow.
    const parent = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1])
    processes.set(Number(name), {
      parent,
      attemptId: variable === undefined ? undefined : Number(variable.slice(prefix.length)),
    })
  }
  return processes
}
