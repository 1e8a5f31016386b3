import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { ServerAddress } from '@conclave/server'
import { serverFile } from './folder.ts'

/** The settings of a folder's server, to start it again in the same way. They contain no secrets. @internal */
export interface StartSettings {
  /** The base of relative paths in the configuration. */
  readonly cwd: string
  /** The absolute path of its `zoo.cfg`. */
  readonly config?: string | undefined
  readonly host?: string | undefined
  readonly port?: number | undefined
  /** Whether it listens on a socket in the folder instead of a port. */
  readonly socket?: true | undefined
  /** The absolute path of its log. Default: the log in the folder. */
  readonly log?: string | undefined
  /** Prepares a move to Apache ZooKeeper. This is for one start, so `restart` does not repeat it. */
  readonly apachePasswords?: true | undefined
  readonly verbose?: true | undefined
}

/** The options of the server's own command line. */
export function argumentsOf({
  config,
  host,
  port,
  socket,
  apachePasswords,
  verbose,
}: StartSettings): string[] {
  return [
    ...(config === undefined ? [] : ['--config', config]),
    ...(host === undefined ? [] : ['--host', host]),
    ...(port === undefined ? [] : ['--port', String(port)]),
    ...(socket === true ? ['--socket'] : []),
    ...(apachePasswords === true ? ['--apache-passwords'] : []),
    ...(verbose === true ? ['--verbose'] : []),
  ]
}

interface SavedSettings {
  readonly settings: StartSettings
  /** `pid` and `startedAt` identify the server process that these settings belong to. */
  readonly pid: number
  readonly startedAt: string
}

/** Saves how the server at this address was started. If that fails, `restart` does not know the settings. @internal */
export function saveSettings(folder: string, settings: StartSettings, address: ServerAddress): void {
  const { pid, startedAt, port } = address
  const { apachePasswords: _once, ...lasting } = settings
  // Clients know the port that the server got, so it keeps this port.
  const kept = lasting.port === 0 ? { ...lasting, port } : lasting
  const saved: SavedSettings = { settings: kept, pid, startedAt }
  const file = serverFile(folder, 'settings')
  try {
    // Create a new file: another user may have planted a link, to overwrite its target.
    rmSync(file, { force: true })
    writeFileSync(file, `${JSON.stringify(saved)}\n`, { flag: 'wx', mode: 0o600 })
  } catch {
    // The disk may be full. The running server reports that itself.
  }
}

/**
 * Returns how the server at this address was started. Without an address, returns how the last server was started.
 * Returns `undefined` if this command line did not start the server, so that no server gets the settings of another.
 *
 * @internal
 */
export function savedSettings(folder: string, address?: ServerAddress): StartSettings | undefined {
  let saved: SavedSettings
  try {
    saved = JSON.parse(readFileSync(serverFile(folder, 'settings'), 'utf8')) as SavedSettings
  } catch {
    return undefined
  }
  const isOfThat =
    address === undefined || (saved.pid === address.pid && saved.startedAt === address.startedAt)
  return isOfThat ? saved.settings : undefined
}
