import { readdirSync } from 'node:fs'

export const PROGRAM_UNIT_PREFIX = 'conclave-program@'
/** The user that the programs' unit names. */
export const PROGRAM_USER = 'app'

/** Returns a clause for a command that has found no agent, because agents of `up --systemd` belong to another user. May be empty. */
export function describeProgramUnits(): string {
  if (process.platform !== 'linux' || process.env['USER'] === PROGRAM_USER) return ''
  try {
    // systemd keeps a runtime folder for each unit that runs.
    const units = readdirSync('/run').filter(name => name.startsWith(PROGRAM_UNIT_PREFIX))
    return units.length === 0
      ? ''
      : `; systemd runs ${units.join(', ')} here, so use systemctl, or run this command as the user ${PROGRAM_USER}`
  } catch {
    return ''
  }
}
