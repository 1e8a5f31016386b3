import { existsSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { isHubUrl, parseHubUrl, ZooKeeper } from '@conclave/client'
import { Command, Option } from 'commander'
import { actingAs, currentActor, UsageError, type Endpoint } from '@conclave/core'
import type { AccessRecord } from '@conclave/hub'
import { defaultDataFolder } from '@conclave/launcher'
import { readClientConfig, type ClientConfig } from '@conclave/host/base/client-config'
import { checkServers } from '../../input/connection-options.ts'
import { interruptSignal } from '../../interrupt.ts'
import type { HubValues } from './options.ts'

type HubPackage = typeof import('@conclave/hub')

export interface OpenAccess {
  readonly hub: HubPackage
  readonly record: AccessRecord
  /** What a new URL names. */
  readonly endpoints: readonly Endpoint[]
  /** Stores the change, and leaves an audit line. */
  readonly change: (
    action: string,
    subject: string,
    change: (record: AccessRecord) => AccessRecord,
  ) => Promise<AccessRecord>
}

export function dataFolderOf({ data }: HubValues): string {
  if (data === '') throw new UsageError('--data is empty: name the data folder')
  return resolve(data ?? defaultDataFolder())
}

/** A command that reaches a hub through its folder, or with an operator's URL. */
export function accessCommand(name: string): Command {
  return new Command(name).addOption(
    new Option('-c, --connect <url>', "the hub's operator URL (default: the hub that uses --data)").env(
      'CONCLAVE_CONNECT',
    ),
  )
}

export async function withAccess(
  command: Command,
  work: (access: OpenAccess) => Promise<void>,
): Promise<void> {
  const values = command.optsWithGlobals<HubValues>()
  // The command `hub` has a flag of the same name, whose variable names servers.
  const [typed] = [command, command.parent!.parent!].filter(
    each => each.getOptionValueSource('connect') === 'cli',
  )
  const given = (typed ?? (values.data === undefined ? command : undefined))?.opts<HubValues>().connect
  const url = given === undefined ? undefined : checkServers(given)
  if (url !== undefined && !isHubUrl(url))
    throw new UsageError('--connect needs a URL that begins with conclave://; name a folder with --data')
  const [hub, { auditDirectChange }] = await Promise.all([
    import('@conclave/hub'),
    import('@conclave/cluster'),
  ])
  await using server = url === undefined ? await serverOf(dataFolderOf(values), hub) : undefined
  const { auth, sasl }: ClientConfig = values.clientConfig ? readClientConfig(values.clientConfig) : {}
  await using zk = await ZooKeeper.connect(url ?? { resolve: () => Promise.resolve([server!.endpoint]) }, {
    auth,
    sasl,
    waitForRestart: false,
    signal: interruptSignal(),
  })
  const record = await hub.readAccess(zk)
  if (record === undefined) throw noHub(dataFolderOf(values))
  await work({
    hub,
    record,
    endpoints:
      values.address !== undefined
        ? [values.address]
        : url === undefined
          ? hub.endpointsOf(record)
          : parseHubUrl(url).endpoints,
    async change(action, subject, change) {
      const changed = await hub.changeAccess(zk, change)
      const actor = url === undefined ? currentActor() : `${parseHubUrl(url).name} (${currentActor()})`
      await actingAs(actor, () => auditDirectChange(zk, action, subject))
      return changed
    },
  })
}

/** While the hub is down, this process serves the folder for a moment. A server of `embedded:` would keep the hub out for longer. */
async function serverOf(
  folder: string,
  hub: HubPackage,
): Promise<AsyncDisposable & { readonly endpoint: Endpoint }> {
  const { findServer } = await import('@conclave/launcher')
  const relay = hub.relaySocketOf(folder)
  const endpoint = existsSync(relay.host) ? relay : (await findServer(folder))?.address
  if (endpoint !== undefined) return { endpoint, [Symbol.asyncDispose]: () => Promise.resolve() }
  const owner = statSync(join(folder, 'version-2'), { throwIfNoEntry: false })?.uid
  if (owner === undefined) throw noHub(folder)
  if (owner !== (process.getuid?.() ?? owner))
    throw new UsageError(
      `the hub of ${folder} does not run, and could not read this user's files: start it, or run this command as its user`,
    )
  const { EmbeddedServer } = await import('@conclave/server')
  return EmbeddedServer.start({ dataDir: folder, port: 0, socket: process.platform !== 'win32' })
}

function noHub(folder: string): UsageError {
  return new UsageError(
    `no hub has run on ${folder}: name its folder with --data, or make secrets beforehand with 'conclave hub init'`,
  )
}
