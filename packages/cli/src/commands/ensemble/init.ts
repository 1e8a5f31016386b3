import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { codeOf, forShell, UsageError } from '@conclave/core'
import { Command } from 'commander'
import {
  connectStringOf,
  planHeap,
  productionServers,
  SECURE_CLIENT_PORT,
  type EnsembleServer,
  type HeapPlan,
} from '@conclave/launcher'
import type { FileOptions } from '@conclave/launcher/apache'
import { size } from '../../input/quantities.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { addCertificateOptions, issuingOf, type CertificateValues } from './certificate-options.ts'

interface InitOptions extends CertificateValues {
  readonly hosts: string
  readonly out: string
  readonly memory?: HeapPlan
  readonly reconfig?: boolean
  readonly secure?: boolean
}

/** `conclave ensemble init`: the files for each host, and the commands that install them. */
export function initCommand(): Command {
  const command = new Command('init')
    .description(
      'write the configuration and a systemd unit for each host, and print the commands to install them',
    )
    .requiredOption(
      '--hosts <names>',
      "the host names that the servers use to reach each other: 'zk1,zk2,zk3'",
    )
    .requiredOption('--out <folder>', 'where to write a folder for each host')
    .option('--memory <size>', 'memory per machine, at least 2GB (default: 6GB)', text =>
      planHeap(size(text)),
    )
    .option('--reconfig', 'let the superuser add and remove servers at run time')
    .option('--secure', 'require mutual TLS on every port, and generate client credentials')
  return addCertificateOptions(command)
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave ensemble init --hosts zk1,zk2,zk3 --out ensemble --secure',
    )
    .action(init)
}

async function init(options: InitOptions): Promise<void> {
  const { hosts, out, reconfig, secure, caCert, caKey, days } = options
  const servers = productionServers(hosts)
  if (secure === true)
    return initSecure(
      servers.map(server => ({ ...server, clientPort: SECURE_CLIENT_PORT })),
      options,
    )
  if ((caCert ?? caKey ?? days) !== undefined) {
    throw new UsageError('--ca-cert, --ca-key and --days describe certificates: add --secure')
  }
  await writeFolders(foldersFor(servers, out), servers, { canReconfigure: reconfig, heap: options.memory })
  await tellInstallation(servers, out)
}

async function initSecure(servers: readonly EnsembleServer[], options: InitOptions): Promise<void> {
  const { out, reconfig } = options
  const { CLIENT_CONFIG, firstCredentials, writeCredentials } =
    await import('@conclave/launcher/certificates')
  const folders = foldersFor(servers, out)
  const credentials = firstCredentials(resolve(out), servers, await issuingOf(options))
  writeCredentials(credentials)
  await writeFolders(folders, servers, { canReconfigure: reconfig, isSecure: true, heap: options.memory })
  await tellInstallation(servers, out, `--client-config ${forShell(resolve(out, CLIENT_CONFIG))}`)
  say(
    `The certificates expire on ${credentials.lastDay}. Keep this folder private, for 'conclave ensemble renew'.`,
  )
}

/** The folder for each host. Throws `UsageError` if one exists. */
export function foldersFor(servers: readonly EnsembleServer[], out: string): readonly string[] {
  const folders = servers.map(({ host }) => join(resolve(out), host))
  const existing = folders.find(folder => existsSync(folder))
  if (existing === undefined) return folders
  throw new UsageError(`${existing} exists: remove it, or name another folder with --out`)
}

export async function writeFolders(
  folders: readonly string[],
  servers: readonly EnsembleServer[],
  options: FileOptions,
): Promise<void> {
  const { productionFiles } = await import('@conclave/launcher/apache')
  for (const [i, server] of servers.entries()) {
    write(folders[i]!, productionFiles(server, servers, options))
  }
  if (options.heap === undefined) return
  say(
    `Each server holds ${options.heap.znodesMib} MiB of znodes. Keep the maxBytes of all queues together below a third of that.`,
  )
}

/** Prints the commands that install the servers. */
export async function tellInstallation(
  servers: readonly EnsembleServer[],
  out: string,
  connection = `--connect ${connectStringOf(servers)}`,
): Promise<void> {
  if (servers.length % 2 === 0) {
    say(`${servers.length} servers survive no more failures than ${servers.length - 1}: use an odd number.`)
  }
  say(`Wrote the files for ${servers.length} servers. To install and start them on Debian or Ubuntu, run:`)
  for (const { host } of servers) await print(installCommand(host, out))
  say('A new ensemble serves once all its servers run. Without install.sh, start Java through run-server.sh.')
  say(`Then connect with ${connection}`)
}

/** The shell command that copies a host's folder to it, and runs `install.sh` there. */
export function installCommand(host: string, out: string): string {
  return `scp -r ${forShell(resolve(out, host))} root@${host}: && ssh root@${host} sh ${host}/install.sh`
}

function write(folder: string, files: Readonly<Record<string, string>>): void {
  const drafts = new Map<string, string>()
  try {
    mkdirSync(folder, { recursive: true })
    for (const [name, text] of Object.entries(files)) {
      const draft = join(folder, `${name}.unfinished`)
      drafts.set(draft, join(folder, name))
      writeFileSync(draft, text)
    }
    for (const [draft, path] of drafts) renameSync(draft, path)
  } catch (error) {
    for (const draft of drafts.keys()) rmSync(draft, { force: true })
    throw new UsageError(
      `cannot write to ${folder} (${codeOf(error)}): name another folder with --out`,
      error,
    )
  }
}
