import { definedOf, isUnixSocket, UsageError } from '@conclave/core'
import { Command } from 'commander'
import {
  awaitClaim,
  checkSettings,
  checkStoppable,
  describeServer,
  findOwnServer,
  savedSettings,
  startServer,
  stopServer,
  type FoundServer,
  type StartSettings,
} from '@conclave/launcher'
import { interruptSignal } from '../../interrupt.ts'
import { say, warn } from '../../terminal/output.ts'
import { folderOf, logOption, settingsOf } from './options.ts'
import { tellStarted } from './start.ts'

/** `conclave server restart`: ends the server of a folder, and starts it in the background with the same settings. */
export function restartCommand(): Command {
  return new Command('restart')
    .description('restart the server with the same settings, unless options override them')
    .addOption(logOption())
    .addHelpText(
      'after',
      "\nRestarting an 'embedded:DIR' server opens a port that other users can reach.\nTo keep it on its private socket, stop it instead, and your programs will start it again.\n\nExample:\n  $ conclave server restart --data-dir ./zookeeper",
    )
    .action((_options: object, command: Command) => restart(command))
}

async function restart(command: Command): Promise<void> {
  const signal = interruptSignal()
  const folder = await folderOf(command)
  const found = await findOwnServer(folder)
  if (found !== undefined) checkStoppable(found)
  const settings = settingsFor(folder, found, settingsOf(command))
  enter(settings.cwd)
  // Check first: an invalid configuration must not stop the running server.
  for (const warning of await checkSettings(folder, settings)) warn(warning)
  // Claim the start first. Otherwise, a process that uses the server as `embedded:` could start it with other settings.
  using _claim = await awaitClaim(folder, signal)
  if (found !== undefined) {
    await stopServer(found, signal)
    say(`Stopped process ${found.identity.pid}.`)
  }
  tellStarted(folder, settings, await startServer(folder, settings, { signal, tell: say }))
  if (isOnSocket(found))
    warn(
      "only you could connect to this server before; after 'conclave server stop', its programs start it on the private socket again",
    )
}

function isOnSocket(found: FoundServer | undefined): boolean {
  return found?.address !== undefined && isUnixSocket(found.address)
}

function settingsFor(folder: string, found: FoundServer | undefined, given: StartSettings): StartSettings {
  // A server that was started for `embedded:` has no settings.
  if (isOnSocket(found)) return given
  const saved = savedSettings(folder, found?.address)
  // On Windows, such a server has a port.
  if (process.platform === 'win32' && saved === undefined && found?.address?.endsWhenIdle === true)
    return given
  if (found !== undefined && (found.address === undefined || saved === undefined)) {
    throw new UsageError(
      `it is not known how the server on ${folder} was started (${describeServer(found)}): stop it, and start it as it should be`,
    )
  }
  if (saved === undefined) return given
  if (given.config === undefined) return { ...saved, ...definedOf(given), cwd: saved.cwd }
  // A new configuration comes with its own address.
  const { host: _host, port: _port, ...others } = saved
  return { ...others, ...definedOf(given) }
}

/** The configuration may contain relative paths, so the server must start in the same working directory. */
function enter(folder: string): void {
  try {
    process.chdir(folder)
  } catch (error) {
    throw new UsageError(
      `the folder ${folder}, where the server was started, cannot be entered: stop it, and start it as it should be`,
      error,
    )
  }
}
