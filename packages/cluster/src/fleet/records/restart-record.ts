// The committed restarts of one program, and whether it is stopped, in a child of `fleet`. Agents never write it. Hubs of all
// releases let agents read there.

import { isRecord } from '@conclave/core'
import type { FullRestart } from '@conclave/supervisor'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { decodeRecord } from '../../base/znodes/record-format.ts'

export interface RestartRecord {
  readonly last?: FullRestart | undefined
  /** Each host with the ID of its last committed restart, the most recent at the end. */
  readonly hosts: readonly (readonly [host: string, restartId: string])[]
  /** An operator has stopped the program on all hosts. */
  readonly isStopped?: true | undefined
}

export function restartRecordPath(layout: ClusterLayout, program: string | undefined): string {
  return `${layout.fleet}/state${program === undefined ? '' : `-${program}`}`
}

/** Returns the named program whose record is this child of `fleet`. */
export function programOfRestartRecord(child: string): string | undefined {
  return /^state-(.+)$/.exec(child)?.[1]
}

/** A missing or damaged record has no restarts. Throws `NewerFormatError`. */
export function decodeRestartRecord(data: Uint8Array | null | undefined, path: string): RestartRecord {
  const value = decodeRecord(data ?? null, path)
  const { last, hosts, isStopped } = isRecord(value) ? value : {}
  const { id, folder, behind } = isRecord(last) ? last : {}
  return {
    last:
      typeof id === 'string'
        ? {
            id,
            folder: typeof folder === 'string' ? folder : undefined,
            ...(Array.isArray(behind) && { behind: behind.filter(isHostEntry) }),
          }
        : undefined,
    hosts: Array.isArray(hosts) ? hosts.filter(isHostEntry) : [],
    ...(isStopped === true && { isStopped }),
  }
}

export function isCommitted({ hosts }: RestartRecord, restartId: string): boolean {
  return hosts.some(([, id]) => id === restartId)
}

function isHostEntry(value: unknown): value is [string, string] {
  return Array.isArray(value) && value.length === 2 && value.every(each => typeof each === 'string')
}
