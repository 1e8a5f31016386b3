import { homedir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../errors.ts'

/** The folder with this user's data for all projects. Throws `UsageError` if there is none. @internal */
export function userDataFolder(env: NodeJS.ProcessEnv = process.env): string {
  return join(env.XDG_DATA_HOME || join(homeFolder(), '.local', 'share'), 'conclave')
}

function homeFolder(): string {
  try {
    return homedir()
  } catch (error) {
    throw new UsageError('this user has no home folder: set XDG_DATA_HOME to a writable folder', error)
  }
}
