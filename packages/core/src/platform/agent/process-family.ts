import { spawn, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { sleep } from '../../clock.ts'
import { nodeClock } from '../node-clock.ts'
import { AGENT_LINK_VARIABLE } from './agent-link.ts'
import { listeningPortsOf } from './listening-ports.ts'
import { readsFromPeer } from './pipelines.ts'
import { processGroups, signalProcess } from './process-groups.ts'
import { canListProcesses, listProcesses, readOrEmpty, readStat, type Stat } from './process-list.ts'
import { usageByGroup, usageOfProcesses, type ProcessUsage } from './process-usage.ts'

/** Lists the families of a process. There are several if an agent runs an agent. An empty value leaves them all. */
const FAMILY_VARIABLE = 'CONCLAVE_FAMILY'

/** A process that survives SIGKILL for this long hangs in the kernel, or belongs to another user. */
const MAX_KILL_MS = 5_000

/** The reader of a pipeline has this long to pass on the last output of its writer. */
const FLUSH_MS = 1_000

type MarkedStat = Stat & { readonly marks: string | undefined }

/**
 * Reads the group, and waits. If its input ends without a further line, the owner has died. The group then gets SIGTERM after
 * `$1` seconds, and the whole family SIGKILL within five more. `$2` is the mark of the family, if `/proc` can be searched.
 */
const DEPUTY = `trap '' INT TERM HUP
read group; read done && exit
sleep "$1"; kill -s TERM -- "-$group"; kill -s CONT -- "-$group"
for second in 1 2 3 4 5; do kill -s 0 -- "-$group" && sleep 1; done
kill -s KILL -- "-$group"
[ "$2" ] && for round in 1 2; do for file in $(grep -ls "$2" /proc/[0-9]*/environ); do
  pid=\${file#/proc/}; kill -s KILL -- "-\${pid%/*}" "\${pid%/*}"
done; done`

/** The environment for a detached server that others share, and that must outlive the copy that starts it. @internal */
export function environmentWithoutOwner(): NodeJS.ProcessEnv {
  return { ...process.env, [FAMILY_VARIABLE]: '', [AGENT_LINK_VARIABLE]: undefined }
}

/**
 * A child process and all that it starts. The family ends if this process dies, even by SIGKILL. On Linux, a mark in the
 * environment also finds the processes that have left the child's group. Elsewhere the family is the group.
 *
 * @internal
 */
export class ProcessFamily {
  /** The first process of the family. */
  readonly child: ChildProcess
  readonly #mark = randomUUID()
  readonly #canSearch = canListProcesses()
  readonly #groups = processGroups()
  /** Absent on Windows, whose kernel ends a group with its owner. */
  readonly #deputy: ChildProcess | undefined
  readonly #startTicks: number
  /** These processes have been asked to end. Many programs end at once at a second signal. */
  readonly #asked = new Set<number>()
  /** When each reader of a pipeline was last seen with a live writer. */
  readonly #fedAtMs = new Map<number, number>()

  /** Measures all families with one pass over the system's processes. An entry is absent if the system cannot tell. */
  static async measure(families: readonly ProcessFamily[]): Promise<(ProcessUsage | undefined)[]> {
    if (families.length === 0 || !processGroups().hasSignals) return []
    if (!canListProcesses()) {
      const groups = await usageByGroup()
      return families.map(({ child }) => groups.get(child.pid!))
    }
    const all = listSince(Math.min(...families.map(family => family.#startTicks)))
    return families.map(family => all && usageOfProcesses(family.#membersAmong(all)))
  }

  /** After the death of this process, the child has `noticeSeconds` to end by itself. */
  constructor(
    start: (options: { readonly detached: boolean; readonly env: NodeJS.ProcessEnv }) => ChildProcess,
    noticeSeconds: number,
  ) {
    const args = ['-c', DEPUTY, 'deputy', String(noticeSeconds), this.#canSearch ? this.#mark : '']
    if (this.#groups.hasSignals)
      this.#deputy = spawn('/bin/sh', args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true, cwd: '/' })
    // Some containers have no shell. They end with their first process.
    this.#deputy?.on('error', () => {}).stdin?.on('error', () => {})
    const env = { [FAMILY_VARIABLE]: `${process.env[FAMILY_VARIABLE] ?? ''}/${this.#mark}` }
    try {
      this.child = this.#groups.open(({ detached }) => start({ detached, env }))
    } catch (error) {
      this.#deputy?.kill('SIGKILL')
      throw error
    }
    this.#deputy?.stdin?.write(`${this.child.pid ?? ''}\n`)
    this.#startTicks = readStat(String(this.child.pid))?.startTicks ?? 0
  }

  /** Returns whether there was a process. */
  signal(name: NodeJS.Signals): boolean {
    const members = this.#members()
    for (const { pid } of members) this.#send(pid, name)
    return members.length > 0
  }

  /**
   * Sends SIGTERM to the child, which may still need its own children. After the child's end, sends it to the processes whose
   * parents have gone, because wrappers such as `sh -c` pass no signal on. Returns whether there was a process.
   */
  askToEnd(): boolean {
    const members = this.#isChildRunning ? [{ pid: this.child.pid!, parent: 0 }] : this.#members()
    for (const { pid, parent } of members) {
      if (this.#asked.has(pid) || members.some(each => each.pid === parent)) continue
      // The writer of a pipeline would die of EPIPE if its reader ended first.
      if (readsFromPeer(pid, members)) this.#fedAtMs.set(pid, nodeClock.nowMs())
      if (nodeClock.nowMs() - (this.#fedAtMs.get(pid) ?? -Infinity) < FLUSH_MS) continue
      this.#asked.add(pid)
      this.#send(pid, 'SIGTERM')
      // A stopped process handles SIGTERM only after it continues.
      this.#send(pid, 'SIGCONT')
    }
    return members.length > 0
  }

  /**
   * Sends SIGINT to all present processes, as Ctrl-C does, because a shell that gets it alone keeps waiting for its child. Later
   * calls send nothing. Returns whether there was a process.
   */
  interrupt(): boolean {
    const members = this.#members()
    if (this.#asked.size > 0) return members.length > 0
    for (const { pid } of members) {
      this.#asked.add(pid)
      this.#send(pid, 'SIGINT')
      this.#send(pid, 'SIGCONT')
    }
    return members.length > 0
  }

  /** Returns a cheap test for whether a signal has stopped one of the present processes. */
  watchForStops(): () => boolean {
    const pids = this.#canSearch ? this.#members().map(({ pid }) => String(pid)) : []
    return () => pids.some(pid => readStat(pid)?.state === 'T')
  }

  /** Resolves with the TCP ports on which the processes listen. It is empty if the system cannot tell. */
  listeningPorts(): Promise<readonly number[]> {
    return listeningPortsOf(this.#members().map(({ pid }) => pid))
  }

  /** Kills all processes. Resolves with `false` if one of them survives. */
  async close(): Promise<boolean> {
    let waitedMs = 0
    while (this.signal('SIGKILL') && waitedMs < MAX_KILL_MS) {
      const pauseMs = 1 + waitedMs / 2
      await sleep(nodeClock, pauseMs)
      waitedMs += pauseMs
    }
    this.#deputy?.stdin?.end('\n')
    return waitedMs < MAX_KILL_MS
  }

  /** False once the child has been reaped. Another process may then get its pid. */
  get #isChildRunning(): boolean {
    const { pid, exitCode, signalCode } = this.child
    return pid !== undefined && exitCode === null && signalCode === null
  }

  #send(id: number, signal: NodeJS.Signals | 0): boolean {
    return id < 0 ? this.#groups.signal(-id, signal) : signalProcess(id, signal)
  }

  /** A negative id stands for the whole group. */
  #members(): readonly Pick<Stat, 'pid' | 'parent'>[] {
    const { pid } = this.child
    if (pid === undefined) return []
    const all = this.#canSearch ? listSince(this.#startTicks) : undefined
    if (all === undefined) return this.#send(-pid, 0) ? [{ pid: -pid, parent: 0 }] : []
    return this.#membersAmong(all)
  }

  #membersAmong(all: readonly MarkedStat[]): readonly Stat[] {
    const { pid } = this.child
    const younger = all.filter(({ startTicks }) => startTicks >= this.#startTicks)
    const members = new Set(younger.filter(each => each.session === pid || each.marks?.includes(this.#mark)))
    // A program may clear the environment of its children. The loop also visits what it adds.
    for (const member of members)
      for (const each of younger) if (each.parent === member.pid && each.marks !== '') members.add(each)
    return [...members]
  }
}

function listSince(ticks: number): readonly MarkedStat[] | undefined {
  return listProcesses()
    ?.filter(({ startTicks }) => startTicks >= ticks)
    .map(stat => ({ ...stat, marks: readMarks(stat.pid) }))
}

function readMarks(pid: number): string | undefined {
  const pairs = readOrEmpty(`/proc/${pid}/environ`).split('\0')
  return pairs.find(pair => pair.startsWith(`${FAMILY_VARIABLE}=`))?.slice(FAMILY_VARIABLE.length + 1)
}
