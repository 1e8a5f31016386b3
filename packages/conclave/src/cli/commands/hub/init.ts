import { Command } from 'commander'
import { DEFAULT_HUB_PORT, formatHubUrl } from '@conclave/client'
import { hashOfToken, UsageError } from '@conclave/core'
import { print } from '../../terminal/line-writer.ts'
import { addVariables } from '../../input/add-variables.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type HubValues } from './options.ts'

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
      '\nRequires --address or --peers. Existing hubs are not affected.\n\nExamples:\n  $ conclave hub init --address queue.internal:7000\n  $ conclave hub init --address 10.0.0.1:7000 --systemd',
    )
    .action(init)
}

async function init({ addTo, systemd }: InitValues, command: Command): Promise<void> {
  const { address, peers, data, store, port = DEFAULT_HUB_PORT } = command.optsWithGlobals<HubValues>()
  const { parsePeers, PeerFolder } = await import('@conclave/hub/peers')
  const hubs = peers ? parsePeers(peers, port) : []
  const endpoints = address === undefined ? hubs : [address]
  if (endpoints.length === 0)
    throw new UsageError(
      'name the address at which applications will reach the hub, as in --address queue.internal:7000',
    )
  const install = systemd && (await import('./install-hub.ts')).prepareHubUnit(command)
  const hub = await import('@conclave/hub')
  const privateKey = hub.newPrivateKey()
  const app = { name: 'app', scope: 'work', secret: hub.newSecret() } as const
  const operator = { name: 'operator', scope: 'operate', secret: hub.newSecret() } as const
  const place = { endpoints, pins: [hub.pinOfKey(privateKey)] }
  const presets = [app, operator].map(({ secret, ...grant }) => ({ ...grant, sha256: hashOfToken(secret) }))
  const ofHub = [
    `${KEY_VARIABLE}=${privateKey}`,
    `${ACCESS_VARIABLE}=${hub.formatPresets(presets)}`,
    ...(peers ? [`CONCLAVE_HUB_SECRET=${hub.newSecret()}`] : []),
  ]
  const lines = [
    '# Only for the hub',
    ...ofHub,
    '# For applications',
    `CONCLAVE_CONNECT=${forFile(formatHubUrl({ ...place, ...app }))}`,
    '# Only for operators, after --connect',
    `CONCLAVE_OPERATOR=${forFile(formatHubUrl({ ...place, ...operator }))}`,
  ]
  if (addTo !== undefined) addVariables(addTo, lines)
  else for (const line of lines) await print(line)
  const folder = peers && data && !store ? new PeerFolder(data) : undefined
  if (folder?.data === 'none') await folder.setPermission(true)
  await install?.(ofHub)
}

/**
 * Quotes a URL that a shell would cut at its `&`. Docker's `--env-file` keeps the quotes, and Conclave
 * removes them.
 */
function forFile(url: string): string {
  return url.includes('&') ? `'${url}'` : url
}
