import { homedir } from 'node:os'
import { join } from 'node:path'

/** The folder with this user's data for all projects. @internal */
export function userDataFolder(env: NodeJS.ProcessEnv = process.env): string {
  return join(env.XDG_DATA_HOME || join(homedir(), '.local', 'share'), 'conclave')
}
