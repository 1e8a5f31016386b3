import { Command } from 'commander'
import { DEFAULT_HUB_PORT } from '@conclave/client'
import { messageOf, UsageError } from '@conclave/core'
import { say, warn } from '../../terminal/output.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type HubValues } from './options.ts'
import { dataFolderOf } from './with-access.ts'

interface InitValues {
  readonly addTo?: string
  readonly systemd?: true
}

export function hubInitCommand(): Command {
  return new Command('init')
    .description("generate a new hub's environment variables, and its application and operator URLs")
    .option('--add-to <file>', 'append them to this file, such as .env, and make it private')
    .option(
      '--systemd',
      'also run the hub on this machine as a systemd unit, now and at every boot; needs root',
    )
    .addHelpText(
      'after',
      `
Requires --address or --peers. With --peers and --systemd, it prints a token for 'conclave hub join', and an existing
hub on this machine keeps its data and credentials. Without --systemd, --peers lets the hub of --data create one
cluster without a store.

Examples:
  $ conclave hub init --address queue.internal:7000
  $ conclave hub init --peers host-1,host-2,host-3 --systemd`,
    )
    .action(init)
}

async function init({ addTo, systemd }: InitValues, command: Command): Promise<void> {
  const values = command.optsWithGlobals<HubValues>()
  const { address, peers, store, port = DEFAULT_HUB_PORT } = values
  const { parsePeers, SECRET_VARIABLE } = await import('@conclave/hub/peers')
  const hubs = peers ? parsePeers(peers, port) : []
  const endpoints = address === undefined ? hubs : [address]
  if (endpoints.length === 0)
    throw new UsageError(
      'name the address at which applications will reach the hub, as in --address queue.internal:7000',
    )
  if (systemd && peers) return (await import('./install/init-peer.ts')).initPeer(command, addTo)
  if (systemd) return (await import('./install/init-single.ts')).initSingle(command, addTo)

  const { newSecret } = await import('@conclave/hub')
  const { handOut, linesOf, newCredentials } = await import('./credentials.ts')
  const { variables, urlLines } = newCredentials(endpoints)
  const ofHub = peers ? { ...variables, [SECRET_VARIABLE]: newSecret() } : variables
  await handOut(['# Only for the hub', ...linesOf(ofHub), ...urlLines], addTo)
  // A failure is only a warning, because hubs that get a store later need no permission.
  if (peers && !store)
    await permitFounding(values).catch((error: unknown) =>
      warn(`this hub has no permission to create a cluster without --store: ${messageOf(error)}`),
    )
}

/** Writes nothing on a machine that runs none of the hubs, such as the operator's laptop. */
async function permitFounding(values: HubValues): Promise<void> {
  const { data, peers, self, port = DEFAULT_HUB_PORT } = values
  const { findSelf, parsePeers, PeerFolder } = await import('@conclave/hub/peers')
  if (data === undefined && !(await findSelf(parsePeers(peers!, port), self).catch(() => undefined))) return
  const dataDir = dataFolderOf(values)
  const folder = new PeerFolder(dataDir)
  if (folder.data === 'shared') return
  await folder.setPermission(true)
  say(
    folder.data === 'none'
      ? `The hub of ${dataDir} may create one cluster without a store.`
      : `The hub of ${dataDir} may move its data to three hubs without a store. To keep its URLs valid, give all three its present ${KEY_VARIABLE} and ${ACCESS_VARIABLE} instead of the new values.`,
  )
}
