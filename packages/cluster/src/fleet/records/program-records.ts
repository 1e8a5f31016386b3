// The targets of named programs are children of `fleet`. Hubs of all releases let agents read there, and older releases never
// write there. They would erase a new field of `fleet` itself.

import { isRecord, UsageError } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { isTarget, isTexts, type FleetTarget } from './fleet-records.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { decodeRecord } from '../../base/znodes/record-format.ts'

/** The queues and task names that the leader has seen a program's copies serve. They wake a program that has no copy. */
export interface ServedWork {
  readonly queues: readonly string[]
  readonly tasks: readonly string[]
}

export interface ProgramRecord {
  readonly target: FleetTarget
  /** Absent until a copy has offered to run tasks. */
  readonly serves?: ServedWork | undefined
}

/** `fleet` also has the `writer-` children of a `SharedValue`. */
const PREFIX = 'program-'

/** A name is safe in a path, a URL, a log line and the name of a systemd unit. */
export function isProgramName(name: unknown): name is string {
  return typeof name === 'string' && /^[a-z\d][\w-]{0,62}$/i.test(name)
}

/** Throws `UsageError`. `undefined` stands for the unnamed program. @internal */
export function checkProgramName(name: string | undefined): void {
  if (name === undefined || isProgramName(name)) return
  throw new UsageError(
    `'${String(name)}' cannot be the name of a program: use 1 to 63 letters, digits, - and _, and start with a letter or a digit`,
  )
}

export function programPath(layout: ClusterLayout, name: string): string {
  return `${layout.fleet}/${PREFIX}${name}`
}

/** Returns `undefined` for any other znode of the fleet. */
export function programAt(path: string): string | undefined {
  const child = baseName(path)
  return child.startsWith(PREFIX) ? child.slice(PREFIX.length) : undefined
}

/** Returns `undefined` for a damaged record. Throws `NewerFormatError`. */
export function decodeProgram(data: Uint8Array | null, path: string): ProgramRecord | undefined {
  const value = decodeRecord(data, path)
  if (!isRecord(value) || !isTarget(value['target'])) return undefined
  const { queues, tasks } = isRecord(value['serves']) ? value['serves'] : {}
  return {
    target: value['target'],
    serves: isTexts(queues) && isTexts(tasks) ? { queues, tasks } : undefined,
  }
}

/** Returns the readable records among the znodes of the fleet, by name. `onError` gets each `NewerFormatError`. */
export function decodePrograms(
  znodes: Iterable<{ readonly path: string; readonly data: Uint8Array | null }>,
  onError: (error: unknown) => void,
): Map<string, ProgramRecord> {
  const programs = new Map<string, ProgramRecord>()
  for (const { path, data } of znodes) {
    const name = programAt(path)
    if (name === undefined) continue
    try {
      const record = decodeProgram(data, path)
      if (record !== undefined) programs.set(name, record)
    } catch (error) {
      onError(error)
    }
  }
  return programs
}
