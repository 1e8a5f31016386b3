// The agents of `conclave-program@` units keep their entries in the home folder of the unit's user.

import { spawnSync } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import {
  agentsFolder,
  attempt,
  readEntries,
  type AgentEntry,
} from '@conclave/host/daemon/entries/agent-entries'
import { PROGRAM_UNIT_PREFIX } from './program-units.ts'
import { asUser, type User } from './unit-user.ts'

/** Lists the entries of the agents that systemd runs. Only root gets any. Nothing else may run meanwhile. */
export async function readUnitEntries(): Promise<readonly AgentEntry[]> {
  if (process.platform !== 'linux' || process.geteuid!() !== 0) return []
  const args = ['show', '--value', '--property', 'MainPID', `${PROGRAM_UNIT_PREFIX}*`]
  const pids = spawnSync('systemctl', args, { encoding: 'utf8' }).stdout?.match(/^[1-9]\d*$/gm) ?? []
  const entries = new Map<string, AgentEntry>()
  for (const pid of pids) {
    const place = attempt(() => placeOf(pid), undefined)
    if (place === undefined) continue
    for (const entry of await asUser(place.user, async () => readEntries(place.folder)))
      if (entry.isService) entries.set(entry.id, entry)
  }
  return [...entries.values()]
}

/** Throws if the process has ended. */
function placeOf(pid: string): { readonly user: User; readonly folder: string } {
  const assignments = readFileSync(`/proc/${pid}/environ`, 'utf8').matchAll(/([^=\0]+)=([^\0]*)/g)
  const env = Object.fromEntries([...assignments].map(([, name, value]) => [name!, value!]))
  const folder = agentsFolder({ XDG_DATA_HOME: env['XDG_DATA_HOME'] || `${env['HOME']}/.local/share` })
  return { user: statSync(`/proc/${pid}`), folder }
}
