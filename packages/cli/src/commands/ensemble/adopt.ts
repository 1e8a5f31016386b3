import { existsSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { UsageError } from '@conclave/core'
import { Command, Option } from 'commander'
import {
  adopt,
  DEFAULT_SIZE,
  folderOfServer,
  hasLeader,
  LocalEnsemble,
  OLD_DATA,
  productionServers,
  serverFile,
  type CreateEnsemble,
  type EnsembleServer,
} from '@conclave/launcher'
import { interruptSignal } from '../../interrupt.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { foldersFor, tellInstallation, writeFolders } from './init.ts'
import { sizeOption, tellServing } from './local.ts'
import { wholeNumber } from '../../input/quantities.ts'

interface AdoptOptions {
  readonly size?: number
  readonly port?: number
  readonly hosts?: readonly EnsembleServer[]
  readonly out?: string
}

/** `conclave ensemble adopt`: moves the data and sessions of an embedded server into an ensemble. */
export function adoptCommand(): Command {
  return new Command('adopt')
    .description("migrate an embedded server's data and sessions to an ensemble")
    .argument('<folder>', "the embedded server's data folder")
    .addOption(sizeOption())
    .addOption(
      new Option(
        '-p, --port <number>',
        "the ensemble's first port (default: the embedded server's port, or 2181)",
      ).argParser(wholeNumber(1, 65_535)),
    )
    .addOption(
      new Option('--hosts <names>', "prepare these machines instead of this one: 'zk1,zk2,zk3'")
        .argParser(productionServers)
        .conflicts(['size', 'port']),
    )
    .option('--out <folder>', 'with --hosts: where to write a folder for each host')
    .addHelpText(
      'after',
      `
Programs that use 'embedded:<folder>' switch to the ensemble and keep their sessions.

Examples:
  $ conclave ensemble adopt ./data
  $ conclave ensemble adopt ./data --hosts zk1,zk2,zk3 --out ensemble`,
    )
    .action(adoptFolder)
}

async function adoptFolder(name: string, { hosts, out, ...local }: AdoptOptions): Promise<void> {
  const signal = interruptSignal()
  const folder = resolve(name)
  if ((hosts === undefined) !== (out === undefined)) {
    throw new UsageError('--hosts and --out belong together: name the machines and a folder for their files')
  }
  if (hosts === undefined || out === undefined) {
    // Without ZooKeeper, change nothing.
    const { provideZooKeeper } = await import('@conclave/launcher/apache')
    await provideZooKeeper({ signal, tell: say })
    await adopt(folder, onThisMachine(folder, local, signal), { signal, tell: say })
  } else {
    await adopt(folder, forHosts(hosts, foldersFor(hosts, out)), { signal, tell: say })
    await tellInstallation(hosts, out)
  }
  say(`Programs that use 'embedded:${name}' continue there. The old data are in ${join(folder, OLD_DATA)}.`)
  const store = serverFile(folder, 'store')
  if (existsSync(store))
    say(
      `Keep ${store}: it is the default store of the clusters, with their backlogs. Nodes on other hosts cannot lead until 'conclave store set URL' has moved it.`,
    )
}

function onThisMachine(
  folder: string,
  { size = DEFAULT_SIZE, port }: Pick<AdoptOptions, 'size' | 'port'>,
  signal: AbortSignal,
): CreateEnsemble {
  return async data => {
    const ensemble = await LocalEnsemble.design(folder, size, port ?? data.port ?? 2181)
    const folders = ensemble.servers.map(({ id }) => folderOfServer(folder, id))
    // The files of an earlier ensemble would win against the copies, and a failure would delete them.
    const used = folders.find(each => existsSync(each))
    if (used !== undefined)
      throw new UsageError(`${used} has the data of an earlier ensemble: move the folders server-* elsewhere`)
    try {
      for (const each of folders) data.copyTo(join(each, 'data'))
      // Session timeouts start as soon as there is a leader, so do not wait for the last server.
      tellServing(await ensemble.start(ensemble.servers, signal, hasLeader))
    } catch (error) {
      for (const each of folders) rmSync(each, { recursive: true, force: true })
      throw error
    }
    await print(ensemble.connectString)
    return ensemble.servers
  }
}

function forHosts(servers: readonly EnsembleServer[], folders: readonly string[]): CreateEnsemble {
  return async data => {
    await writeFolders(folders, servers, {})
    for (const each of folders) data.copyTo(each)
    return servers
  }
}
