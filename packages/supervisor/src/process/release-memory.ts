// What an agent with `rollback` remembers for its next start. Other agents of the same user keep their files in the same folder.

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { acceptFormat, isRecord, parseJson, pathBelow } from '@conclave/core'
import { stateFolder, writeStateFile } from './state-file.ts'

const FORMAT = 1

export interface ReleaseMemory {
  /** The name of the working folder, with its links unresolved. Absent in files of 0.8.0. */
  readonly link?: string | undefined
  /** The other paths are real paths. */
  readonly good?: string | undefined
  readonly rejected: readonly string[]
}

export function memoryFileOf(cluster: string, program: string, link: string): string {
  const key = createHash('sha256').update([cluster, program, link].join('\n')).digest('hex')
  return join(stateFolder(), `${key.slice(0, 16)}.json`)
}

/** A missing or damaged file remembers nothing. Throws `NewerFormatError`. */
export function readMemory(file: string): ReleaseMemory {
  const value = acceptFormat(readJson(file), FORMAT, `the agent's file ${file}`)
  const { link, good, rejected } = isRecord(value) ? value : {}
  if (typeof good !== 'string' || !Array.isArray(rejected)) return { rejected: [] }
  return {
    link: typeof link === 'string' ? link : undefined,
    good,
    rejected: rejected.filter(path => typeof path === 'string'),
  }
}

/** Throws `NewerFormatError` instead of replacing the file of a newer release. */
export function writeMemory(file: string, memory: ReleaseMemory): void {
  readMemory(file)
  writeStateFile(file, JSON.stringify({ format: FORMAT, ...memory }))
}

/** Returns the real folder to which the name `link` led in the last good release of any program that runs there, or below. @internal */
export function lastGoodFolderOf(link: string): string | undefined {
  const folders = listMemoryFiles()
    .sort((a, b) => changedAtMs(b) - changedAtMs(a))
    .flatMap(file => {
      const { link: own, good } = readKnownMemory(file)
      const rest = own === undefined ? undefined : pathBelow(link, own)
      if (rest === undefined || !good!.endsWith(rest)) return []
      return rest === '' ? good! : good!.slice(0, -rest.length - 1)
    })
  return folders.find(folder => existsSync(folder))
}

function readJson(file: string): unknown {
  try {
    return parseJson(readFileSync(file))
  } catch {
    // The agent has not run here before.
    return undefined
  }
}

/** The file may belong to another program, whose agent runs a newer release. */
function readKnownMemory(file: string): ReleaseMemory {
  try {
    return readMemory(file)
  } catch {
    return { rejected: [] }
  }
}

function listMemoryFiles(): string[] {
  try {
    return readdirSync(stateFolder())
      .filter(name => /^[\da-f]{16}\.json$/.test(name))
      .map(name => join(stateFolder(), name))
  } catch {
    // No agent has run here, or the user has no home folder.
    return []
  }
}

function changedAtMs(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0
}
