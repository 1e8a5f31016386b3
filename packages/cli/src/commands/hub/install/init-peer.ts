import { isIP } from 'node:net'
import { DEFAULT_HUB_PORT } from '@conclave/client'
import { formatEndpoint, UsageError } from '@conclave/core'
import { newSecret } from '@conclave/hub'
import { parsePeers, SECRET_VARIABLE } from '@conclave/hub/peers'
import type { Command } from 'commander'
import { readIfPresent } from '../../../systemd/install-unit.ts'
import { say } from '../../../terminal/output.ts'
import { handOut, newCredentials, savedCredentials } from '../credentials.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, PEERS_VARIABLE, STORE_VARIABLE, type HubValues } from '../options.ts'
import { inspectHub } from './hub-unit.ts'
import { PEER_FLAGS, peersOf, preparePeer } from './install-peer.ts'
import { formatToken, isPeer, TOKEN_VARIABLE } from './join-token.ts'
import { openRestore } from './pending-restore.ts'

/** `hub init --peers --systemd`: installs the first of three hubs, or turns a single hub into it. */
export async function initPeer(command: Command, addTo: string | undefined): Promise<void> {
  const hub = inspectHub(command, [...PEER_FLAGS, '--peers', '--port', '--address'])
  const values = command.parent!.opts<HubValues>()
  const present = hub.variables
  const { address, port = Number(present['CONCLAVE_HUB_PORT'] || DEFAULT_HUB_PORT) } = values
  const peers = parsePeers(values.peers!, port)
  const names = peers.map(({ name }) => name).join()
  const oldNames = isPeer(present)
    ? peersOf(present)
        .map(({ name }) => name)
        .join()
    : undefined
  if (hub.data === 'shared' && names !== oldNames)
    throw new UsageError(
      oldNames === undefined
        ? `${hub.dataDir} belongs to one of three hubs: run 'conclave hub join --systemd' with their token`
        : `this hub has the peers ${oldNames}; to change the peers, restore a backup on empty hubs`,
    )

  const hasStore = Boolean(values.store || present[STORE_VARIABLE])
  await using restore = await openRestore(command, hub, { hasStore, variables: present })
  const isNew = hub.data === 'none' && !isPeer(present) && !present[KEY_VARIABLE] && !present[ACCESS_VARIABLE]
  const made = isNew
    ? restore?.access
      ? savedCredentials(restore.access)
      : newCredentials(address ? [address] : peers)
    : undefined
  const peer = await preparePeer(hub, values, {
    changes: {
      ...made?.variables,
      ...(names !== oldNames && { [PEERS_VARIABLE]: names }),
      ...(!present[SECRET_VARIABLE] && { [SECRET_VARIABLE]: newSecret() }),
      ...(address && { CONCLAVE_HUB_ADDRESS: formatEndpoint(address) }),
    },
    hasToken: false,
    // Old credentials without data mean a lost disk. Founding again would reset the fencing tokens.
    permitsFounding: hub.data === 'single' || (isNew && restore === undefined),
    restore,
  })

  const token = formatToken(peer.variables)
  if (addTo === undefined || !readIfPresent(addTo)?.includes(token))
    await handOut(
      ["# For 'conclave hub join' and for restores", `${TOKEN_VARIABLE}=${token}`, ...(made?.urlLines ?? [])],
      addTo,
    )
  if (!made?.urlLines.length) say('The hub keeps its credentials, so existing URLs stay valid.')
  if (peers.some(({ host }) => isIP(host) !== 0))
    say(
      'The peers are IP addresses, so a replacement machine must keep its address. Names have no such limit.',
    )
  await peer.install()

  const others = peers.filter(({ name }) => name !== peer.name)
  if (hub.data !== 'shared')
    say(
      `Run 'conclave hub join --systemd' with this token on ${others.map(({ host }) => host).join(' and ')}.`,
    )
  if (hub.data !== 'single') return
  say('This hub then restarts once, which ends all sessions, and the peers copy its data.')
  if (!hasStore)
    say('If it uses the default store in its data folder, that content moves to the three hubs too.')
  say(`Finally, append &also=${others.map(({ name }) => name).join()} to each URL, and take a new backup.`)
}
