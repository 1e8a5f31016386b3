import { Option, type Command } from 'commander'
import { definedOf, expandHome } from '@conclave/core'
import { readClientConfig, type ClientConfig } from '@conclave/host/base/client-config'
import {
  checkedConnect,
  CLIENT_CONFIG_VARIABLE,
  CONNECT_VARIABLE,
  SESSION_TIMEOUT_VARIABLE,
  variable,
} from '@conclave/host/base/settings'
import { positiveDuration } from './quantities.ts'

// The options of every command that connects to servers.

/** The values of these options. */
export interface ConnectionValues {
  readonly connect?: string
  readonly sessionTimeout?: number
  readonly clientConfig?: string
}

/** How the help of a command describes `--connect`. */
export interface ConnectionHelp {
  readonly servers: string
  readonly otherwise: string
}

const HELP: ConnectionHelp = {
  servers: 'the ZooKeeper servers',
  otherwise: "the embedded server in this project's data folder",
}

/** Adds the options to a command. */
export function addConnectionOptions(
  command: Command,
  { servers, otherwise }: ConnectionHelp = HELP,
): Command {
  return command
    .addOption(
      new Option(
        '-c, --connect <servers>',
        // Commander does not show a default of `undefined`.
        `${servers}: 'zk1:2181,zk2:2181/chroot', a hub's conclave:// URL, or 'embedded:DIR' for the embedded server in a folder (default: ${otherwise})`,
      )
        .env(CONNECT_VARIABLE)
        .argParser(checkServers),
    )
    .addOption(
      new Option(
        '--client-config <file>',
        'a JSON file with credentials, TLS certificates, and defaults for --connect and --session-timeout',
      ).env(CLIENT_CONFIG_VARIABLE),
    )
    .addOption(
      new Option(
        '--session-timeout <duration>',
        'how long a process can be silent before the servers consider it dead',
      )
        .env(SESSION_TIMEOUT_VARIABLE)
        .argParser(positiveDuration),
    )
}

/** Returns the connect string. Throws `UsageError` if it is invalid. */
export function checkServers(connect: string): string {
  return checkedConnect(connect, connect === process.env[CONNECT_VARIABLE] ? CONNECT_VARIABLE : undefined)
}

/** What to connect to, and how. An option wins over the environment, which wins over the file. */
export function connectionOf({
  connect,
  sessionTimeout,
  clientConfig,
}: ConnectionValues): ClientConfig & { readonly waitForRestart: false } {
  const inherited = variable(CLIENT_CONFIG_VARIABLE)
  return {
    // A command does not wait for a restart, because a person must soon see that an address is wrong.
    waitForRestart: false,
    // Without servers, the library would read the file that --client-config has replaced.
    ...(inherited &&
      clientConfig !== undefined &&
      clientConfig !== expandHome(inherited) && { connect: 'embedded:' }),
    ...(clientConfig === undefined ? {} : readClientConfig(clientConfig)),
    ...definedOf({ connect, sessionTimeoutMs: sessionTimeout }),
  }
}
