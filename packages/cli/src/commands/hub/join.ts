import { Command } from 'commander'
import { UsageError } from '@conclave/core'
import { print } from '../../terminal/line-writer.ts'

export function hubJoinCommand(): Command {
  return new Command('join')
    .description("add this machine to three hubs, with the token that 'conclave hub init' has printed")
    .option(
      '--systemd',
      "run the hub as a systemd unit, now and at every boot; needs root (default: print the hub's environment variables)",
    )
    .option(
      '--wait-for-token',
      'require a token even if this machine has its hub, and wait for it (default: wait 2s for a pipe)',
    )
    .addHelpText(
      'after',
      `
It asks for the token, or reads it from standard input. It also replaces a lost machine, and with --restore FILE, it
recovers from the loss of all three disks. A machine that has its hub needs no token; the command then restarts the
hub if Conclave was reinstalled.

Example:
  $ conclave hub join --systemd`,
    )
    .action(join)
}

async function join(
  { systemd, waitForToken }: { readonly systemd?: true; readonly waitForToken?: true },
  command: Command,
): Promise<void> {
  if (systemd) return (await import('./install/join-peer.ts')).joinPeer(command, waitForToken === true)
  const hub = command.parent!
  const unused = hub.options.find(option => hub.getOptionValueSource(option.attributeName()) === 'cli')
  if (unused !== undefined)
    throw new UsageError(`${unused.long} needs --systemd here; otherwise, pass it to 'conclave hub'`)
  const { requireToken } = await import('./install/read-token.ts')
  const { linesOf } = await import('./credentials.ts')
  for (const line of linesOf(await requireToken())) await print(line)
}

export function hubTokenCommand(): Command {
  return new Command('token')
    .description("print the join token of this machine's hub; it grants full access, and never expires")
    .addHelpText('after', '\nExample:\n  $ conclave hub token')
    .action(async () => {
      const { formatToken, isPeer } = await import('./install/join-token.ts')
      const { ENV_FILE, readEnvFile } = await import('./install/hub-unit.ts')
      const variables = isPeer(process.env) ? process.env : readEnvFile()
      if (!isPeer(variables))
        throw new UsageError(
          `neither ${ENV_FILE} nor the environment describes one of three hubs: run this command on a hub's machine`,
        )
      await print(formatToken(variables))
    })
}
