// A detached agent saves the output of each program in a folder beside its own log, where `logs` finds it without the agent.
// A program has three files there: its output, its last crashes, and a copy of the agent's entry.

import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { nodeClock, parseJson } from '@conclave/core'
import { agentsFolder, attempt, isEntry, readEntries, type AgentEntry } from '../entries/agent-entries.ts'
import { MAX_LOG_BYTES, tailOf } from './agent-log.ts'
import type { LogTarget } from './log-writer.ts'
import { MAX_CRASH_BYTES } from './output-memory.ts'

/** A new agent deletes the saved logs of a program that has had neither an agent nor output for this long. */
export const MAX_LOG_AGE_MS = 30 * 24 * 3_600_000
const FOLDER_EXTENSION = '.apps'
/** Enough for a usual line. A longer tail costs a second read. */
const BYTES_PER_LINE = 1_024

/** The entry of a program's last detached agent. It names only that program. */
export interface SavedLog extends AgentEntry {
  readonly log: string
}

/** `log` is the agent's own log. */
export function savedFilesOf(log: string, name: string): Record<'output' | 'crashes' | 'entry', LogTarget> {
  const base = join(log.replace(/\.log$/, '') + FOLDER_EXTENSION, name)
  return {
    output: { path: `${base}.log`, maxBytes: MAX_LOG_BYTES },
    crashes: { path: `${base}.crashes`, maxBytes: 2 * MAX_CRASH_BYTES },
    entry: { path: `${base}.json` },
  }
}

/** Lets `logs` find the saved output of these programs later. The writer of that output warns if the folder is unusable. */
export function registerSavedLogs(entry: AgentEntry, log: string): void {
  for (const name of entry.programs) {
    const { path } = savedFilesOf(log, name).entry
    const saved: SavedLog = { ...entry, programs: [name], control: '', log }
    attempt(() => {
      mkdirSync(join(path, '..'), { recursive: true, mode: 0o700 })
      writeFileSync(path, JSON.stringify(saved), { mode: 0o600 })
    }, undefined)
  }
}

/** Lists the saved logs of this host, the oldest agent first. */
export function listSavedLogs(): readonly SavedLog[] {
  const pathsIn = (folder: string, extension: string): readonly string[] =>
    attempt(() => readdirSync(folder), [])
      .filter(name => name.endsWith(extension))
      .map(name => join(folder, name))
  return attempt(() => pathsIn(agentsFolder(), FOLDER_EXTENSION), [])
    .flatMap(folder => pathsIn(folder, '.json'))
    .map(path => attempt(() => parseJson(readFileSync(path)), undefined))
    .filter(
      (entry): entry is SavedLog => isEntry(entry) && entry.host === hostname() && entry.log !== undefined,
    )
    .sort((a, b) => a.id.localeCompare(b.id))
}

export function deleteOldLogs(nowMs: number = nodeClock.wallMs()): void {
  const running = readEntries()
  for (const {
    log,
    programs: [name = ''],
  } of listSavedLogs()) {
    if (running.some(entry => entry.log === log && entry.programs.includes(name))) continue
    const paths = Object.values(savedFilesOf(log, name)).flatMap(({ path }) => [`${path}.old`, path])
    if (paths.some(path => nowMs - changedAtMs(path) <= MAX_LOG_AGE_MS)) continue
    for (const path of paths) attempt(() => rmSync(path), undefined)
  }
}

/** Returns 0 if the program has never crashed. */
export function lastCrashAtMs(log: string, name: string): number {
  return changedAtMs(savedFilesOf(log, name).crashes.path)
}

/** Returns the last lines of a program, and before them the last lines of its latest crash. Each character is one byte. */
export function readSavedLog({ log, programs: [name = ''] }: SavedLog, lineCount: number): string {
  const { output, crashes } = savedFilesOf(log, name)
  const latest = lastLines(output.path, lineCount)
  const crashLines = lastLines(crashes.path, lineCount)
  // The agent's note ends each crash.
  const start = crashLines.slice(0, -1).findLastIndex(line => line.startsWith('conclave | ')) + 1
  const crash = crashLines.slice(start).filter(line => !latest.some(shown => shown.endsWith(line)))
  return [...crash, ...latest].map(line => `${line}\n`).join('')
}

function lastLines(path: string, count: number): readonly string[] {
  const newer = lastLinesOfFile(path, count)
  return [...lastLinesOfFile(`${path}.old`, count - newer.length), ...newer]
}

function lastLinesOfFile(path: string, count: number): readonly string[] {
  const file = count === 0 ? undefined : attempt(() => openSync(path, 'r'), undefined)
  if (file === undefined) return []
  try {
    for (let maxBytes = count * BYTES_PER_LINE; ; maxBytes *= 16) {
      const tail = tailOf(file, maxBytes)
      const lines = tail.toString('latin1').split('\n')
      if (lines.at(-1) === '') lines.pop()
      if (lines.length > count || tail.length < maxBytes) return lines.slice(-count)
    }
  } finally {
    closeSync(file)
  }
}

function changedAtMs(path: string): number {
  return attempt(() => statSync(path).mtimeMs, 0)
}
