// A process under one of the shipped systemd units starts a watcher, which kills it after a long freeze. systemd then restarts the unit.
// `WatchdogSec` does not suit: it measures elapsed time, which jumps when a virtual machine resumes, and it cannot spare a quorum.

import { spawn, type ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { Timer } from '../clock.ts'
import { nodeClock } from './node-clock.ts'

const MAX_SILENCE_MS = 30_000
const CHECK_INTERVAL_MS = 2_000
/** Has one spare check, because a suspension of the machine may swallow one interval. */
const MAX_SILENT_CHECKS = MAX_SILENCE_MS / CHECK_INTERVAL_MS + 1

/**
 * It is a process, because SIGSTOP stops all threads. It is a shell, because that needs little memory, and no file of ours.
 * The heartbeat is SIGURG, which a shell ignores until it has set its trap. The children get SIGTERM shortly before the kill,
 * so that replicas can resign. Otherwise systemd would kill them, and their roles would wait for their sessions to expire.
 */
const WATCHER = `
pid=$1 what=$2 interval=$3 limit=$4 silent=0
shift 4
trap 'silent=0 said=' URG
is_frozen() { [ "$silent" -gt "$limit" ]; }
has_parent() { read -r _ _ _ parent _ </proc/$$/stat && [ "$parent" = "$pid" ]; }
while sleep "$interval" && has_parent; do
  silent=$((silent + 1))
  is_frozen || continue
  obstacle=$("$@") || obstacle="the check before it has failed"
  is_frozen && has_parent || continue
  if [ -z "$obstacle" ]; then
    echo "conclave: $what is frozen; killing it, so that it restarts" >&2
    read -r children </proc/$pid/task/$pid/children
    for child in $children; do [ "$child" = $$ ] || kill -s TERM -- "-$child" || kill -s TERM "$child"; done 2>/dev/null
    sleep "$interval"
    has_parent && kill -s KILL "$pid"
    exit
  fi
  [ "$said" ] || echo "conclave: $what is frozen, but its restart must wait: $obstacle" >&2
  said=yes silent=$((limit - 2))
done`

/** @internal */
export interface FreezeWatcherOptions {
  /** Names this process in the log, such as `the hub`. */
  readonly what: string
  /** A command that runs before the kill. It postpones the kill by printing a reason, or by failing. */
  readonly obstacleCommand?: readonly string[] | undefined
  /** The limit of silence scales with it. Default 2,000. */
  readonly checkIntervalMs?: number | undefined
}

/** Kills this process if its event loop stays silent for 30 s in which the watcher runs. Needs Linux. @internal */
export function startFreezeWatcher(options: FreezeWatcherOptions): Disposable {
  const { what, obstacleCommand = [], checkIntervalMs = CHECK_INTERVAL_MS } = options
  const settings = [process.pid, what, checkIntervalMs / 1_000, MAX_SILENT_CHECKS].map(String)
  const args = ['-c', WATCHER, 'freeze-watcher', ...settings, ...obstacleCommand]
  let watcher: ChildProcess | undefined
  let timer: Timer | undefined
  const start = (): void => {
    const forget = (): void => (watcher = undefined)
    try {
      watcher = spawn('/bin/sh', args, { stdio: ['ignore', 'ignore', 'inherit'], detached: true, cwd: '/' })
      watcher.on('error', forget).on('exit', forget).unref()
    } catch {
      // Memory is short. The next heartbeat tries again.
    }
  }
  const beat = (): void => {
    if (watcher === undefined) start()
    else watcher.kill('SIGURG')
    timer = nodeClock.setTimer(checkIntervalMs, beat, { unref: true })
  }
  const stop = (): void => {
    timer?.cancel()
    process.off('exit', stop)
    try {
      if (watcher?.pid !== undefined) process.kill(-watcher.pid, 'SIGKILL')
    } catch {
      // The watcher has already exited.
    }
  }
  beat()
  process.on('exit', stop)
  return { [Symbol.dispose]: stop }
}

/** Says whether this process is the main process of a shipped unit, or one of its descendants. @internal */
export function roleInShippedUnit(): 'main' | 'descendant' | undefined {
  try {
    const groups = readFileSync('/proc/self/cgroup', 'utf8')
    if (!/\/conclave-(hub|program@[^/\n]+)\.service$/m.test(groups)) return undefined
  } catch {
    return undefined
  }
  // systemd sets this variable from version 248 on.
  const mainPid = process.env['SYSTEMD_EXEC_PID']
  const isMain = mainPid === undefined ? process.ppid === 1 : mainPid === String(process.pid)
  return isMain ? 'main' : 'descendant'
}
