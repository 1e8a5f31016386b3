import { UsageError } from '@conclave/core'
import { SECRET_VARIABLE } from '@conclave/hub/peers'
import type { Command } from 'commander'
import { STORE_VARIABLE, type HubValues, type Variables } from '../options.ts'
import { inspectHub, type LocalHub } from './hub-unit.ts'
import { PEER_FLAGS, preparePeer } from './install-peer.ts'
import { isPeer, SHARED_VARIABLES } from './join-token.ts'
import { openRestore } from './pending-restore.ts'
import { readOptionalToken, requireToken } from './read-token.ts'

/** `hub join --systemd`: installs, replaces, restores or upgrades one of three hubs. */
export async function joinPeer(command: Command, waitsForToken: boolean): Promise<void> {
  const hub = inspectHub(command, PEER_FLAGS)
  const values = command.parent!.opts<HubValues>()
  if (hub.data === 'single' && !isPeer(hub.variables))
    throw new UsageError(
      "this machine has a single hub with data: run 'conclave hub init --peers HOSTS --systemd' here, and join the other two machines",
    )
  const token = await (isPeer(hub.variables) && !waitsForToken
    ? readOptionalToken({ mayPrompt: hub.data === 'none' })
    : requireToken())
  const changes = token === undefined ? {} : changesFor(hub, token)
  const variables = { ...hub.variables, ...changes }
  const hasStore = Boolean(values.store || variables[STORE_VARIABLE])
  await using restore = await openRestore(command, hub, { hasStore, variables })
  const peer = await preparePeer(hub, values, { changes, hasToken: true, permitsFounding: false, restore })
  await peer.install()
}

/** A hub with data keeps its variables, because they may be newer than the token. */
function changesFor({ variables, data, dataDir }: LocalHub, token: Variables): Variables {
  if (!isPeer(variables)) return token
  const [own, given] = [variables, token].map(each => each[SECRET_VARIABLE]!.split(/[\s,]+/))
  const isSameCluster = own!.some(secret => given!.includes(secret))
  if (isSameCluster) return data === 'none' ? token : {}
  if (data === 'none') return Object.fromEntries(SHARED_VARIABLES.map(name => [name, token[name]]))
  throw new UsageError(
    `the token belongs to another cluster than the data in ${dataDir}: run the command without a token to keep this hub`,
  )
}
