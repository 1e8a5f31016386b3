// The part of `logs` that needs no agent.

import { isStillRunning } from '@conclave/core'
import type { Command } from 'commander'
import type { AgentEntry } from '@conclave/host/daemon/entries/agent-entries'
import { agentsOfFolder, matchAgents } from '@conclave/host/daemon/entries/match-agents'
import {
  lastCrashAtMs,
  listSavedLogs,
  readSavedLog,
  savedFilesOf,
} from '@conclave/host/daemon/logs/saved-logs'
import { candidatesOf, type AgentValues } from '../../agents/find-agents.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { say } from '../../terminal/output.ts'

/** Whether this folder's agent has gone. Its saved logs then matter more than an agent of other programs in another folder. */
export function hasOnlySavedLogs(
  values: AgentValues,
  command: Command,
  running: readonly AgentEntry[],
): boolean {
  const cwd = process.cwd()
  const candidates = candidatesOf(running, values, command)
  if (agentsOfFolder(candidates, cwd, false).length > 0) return false
  const saved = agentsOfFolder(candidatesOf(listSavedLogs(), values, command), cwd, false)
  const names = new Set(saved.flatMap(({ programs }) => programs))
  const reached =
    connectionOf(values).connect === undefined ? matchAgents(candidates, values.name, cwd) : candidates
  return names.size > 0 && !reached.some(({ programs }) => programs.some(name => names.has(name)))
}

/** Returns whether there was a log to show. */
export function showSavedLogs(values: AgentValues & { readonly lines: number }, command: Command): boolean {
  const all = candidatesOf(listSavedLogs(), values, command)
  const matches =
    connectionOf(values).connect === undefined ? matchAgents(all, values.name, process.cwd()) : all
  const logs = all.filter(each => matches.includes(each))
  for (const saved of logs) {
    const [name = ''] = saved.programs
    const source = `The saved log of ${name} in ${saved.folders[0]} is ${savedFilesOf(saved.log, name).output.path}`
    say(isStillRunning(saved.process) ? source : `No agent runs ${name}. ${source}`)
    process.stdout.write(readSavedLog(saved, values.lines), 'latin1')
  }
  return logs.length > 0
}

/** A new agent's memory lacks the crash that the reader may be looking for. */
export function tellOfEarlierCrashes({ id, log, programs }: AgentEntry, name: string | undefined): void {
  // An ID begins with the time of the agent's start.
  const startedAtMs = Number.parseInt(id)
  for (const each of name === undefined ? programs : [name]) {
    const crashedAtMs = log === undefined ? 0 : lastCrashAtMs(log, each)
    if (crashedAtMs > 0 && crashedAtMs < startedAtMs)
      say(`${each} has crashed under an earlier agent; 'conclave logs --name ${each} --saved' shows that.`)
  }
}
