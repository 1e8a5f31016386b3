import { writeFileSync } from 'node:fs'
import type { LogLevel } from '@conclave/core'
import { onSay } from '../terminal/output.ts'

/** Names a file in the unit's runtime folder, which systemd empties at each start. */
export const START_FILE_VARIABLE = 'CONCLAVE_START_FILE'

/** The content of that file, as JSON. */
export interface StartReport {
  readonly isReady: boolean
  /** The start has failed only because the replicas run the last good release instead of the release on disk. */
  readonly isFallback?: boolean | undefined
  /** The messages of the start. They say, for example, that the program is stopped. */
  readonly said: readonly (readonly [level: LogLevel, line: string])[]
}

export type ReportStart = (isReady: boolean, isFallback?: boolean) => void

/**
 * Returns a function that tells `installUnit` how this start has ended, or `undefined` outside such a unit. `Type=notify` does not
 * suit, because an agent that waits for its hub would hold up the boot.
 */
export function takeStartReport(): ReportStart | undefined {
  const path = process.env[START_FILE_VARIABLE]
  delete process.env[START_FILE_VARIABLE]
  if (!path) return undefined
  const said: StartReport['said'][number][] = []
  onSay((level, line) => said.push([level, line]))
  return (isReady, isFallback) => {
    onSay(undefined)
    try {
      writeFileSync(path, JSON.stringify({ isReady, isFallback, said } satisfies StartReport), {
        mode: 0o600,
      })
    } catch {
      // A full /run must not stop a service that works.
    }
  }
}
