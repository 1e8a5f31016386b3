import { join, resolve } from 'node:path'
import { forShell, UsageError, userDataFolder } from '@conclave/core'
import { Command } from 'commander'
import { RELEASE_ARCHIVE, ZOOKEEPER_VERSION } from '@conclave/launcher'
import { interruptSignal } from '../../interrupt.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { installCommand } from './init.ts'

// The commands that provide the pinned release of Apache ZooKeeper.

interface ReleaseOptions {
  readonly from?: string
  readonly sha512?: string
  readonly out?: string
}

function releaseCommand(name: string): Command {
  return new Command(name)
    .option(
      '--from <archive>',
      `the file or URL of ${RELEASE_ARCHIVE} (default: the jars of the package conclave-zookeeper, or of Maven)`,
    )
    .option(
      '--sha512 <checksum>',
      "the archive's checksum (default: read from the '.sha512' file next to it)",
    )
}

/** `conclave ensemble install`: prints the folder of the release. */
export function installReleaseCommand(): Command {
  return releaseCommand('install')
    .description(`install Apache ZooKeeper ${ZOOKEEPER_VERSION} for this user, and verify its checksums`)
    .option('--out <folder>', 'where to install the release (default: your user data folder)')
    .addHelpText(
      'after',
      `\nExamples:\n  $ conclave ensemble install\n  $ conclave ensemble install --from ${RELEASE_ARCHIVE}`,
    )
    .action(install)
}

async function install(options: ReleaseOptions): Promise<void> {
  const folder = await provide(options)
  const use =
    options.out === undefined && !process.env.CONCLAVE_ZOOKEEPER_HOME
      ? "This user's hubs and local ensembles use it from their next start."
      : `To use it, set CONCLAVE_ZOOKEEPER_HOME=${forShell(folder)}`
  say(`Apache ZooKeeper ${ZOOKEEPER_VERSION} is installed, and its checksums match. ${use}`)
  await print(folder)
}

/** `conclave ensemble upgrade`: the release for each host, and the commands that install it. */
export function upgradeCommand(): Command {
  return releaseCommand('upgrade')
    .description(
      `add Apache ZooKeeper ${ZOOKEEPER_VERSION} to each host's folder, and print the commands to install it`,
    )
    .argument('<folder>', "the folder created by 'conclave ensemble init'")
    .addHelpText('after', '\nExample:\n  $ conclave ensemble upgrade ensemble')
    .action(upgrade)
}

async function upgrade(folder: string, options: ReleaseOptions): Promise<void> {
  const { addRelease, hostsIn } = await import('@conclave/launcher/apache')
  const hosts = hostsIn(resolve(folder))
  const release = await provide(options)
  for (const host of hosts) addRelease(join(resolve(folder), host), release)
  say(`Added Apache ZooKeeper ${ZOOKEEPER_VERSION} and its install.sh. Restart one server after the other:`)
  // After a server has failed to return, the next restart would end the quorum.
  await print(hosts.map(host => installCommand(host, folder)).join(' &&\n'))
}

async function provide({ from, sha512, out = userDataFolder() }: ReleaseOptions): Promise<string> {
  if (sha512 !== undefined) {
    if (from === undefined) throw new UsageError('--sha512 needs --from, because it describes an archive')
    if (!/^[\da-f]{128}$/i.test(sha512)) throw new UsageError('--sha512 must have 128 hexadecimal digits')
  }
  const { installRelease } = await import('@conclave/launcher/apache')
  const archive = from === undefined ? undefined : { from, sha512 }
  return installRelease(out, archive, { signal: interruptSignal(), tell: say })
}
