import { UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { addVariables } from '../../../input/add-variables.ts'
import { installUnit } from '../../../systemd/install-unit.ts'
import { say, warn } from '../../../terminal/output.ts'
import { handOut, linesOf, newCredentials, savedCredentials } from '../credentials.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type HubValues } from '../options.ts'
import { ENV_FILE, HUB_UNIT, inspectHub, readEnvFile } from './hub-unit.ts'
import { openRestore } from './pending-restore.ts'

const PORT_VARIABLE = 'CONCLAVE_HUB_PORT'

/** `hub init --address --systemd`. Throws `UsageError` before it has printed URLs that no hub would accept. */
export async function initSingle(command: Command, addTo: string | undefined): Promise<void> {
  const address = command.parent!.opts<HubValues>().address!
  const hub = inspectHub(command, ['--address', '--restore'])
  const present = readEnvFile()
  const hasCredentials = KEY_VARIABLE in present || ACCESS_VARIABLE in present
  await using restore = await openRestore(command, hub, { hasStore: true, variables: present })
  if (hasCredentials && restore === undefined)
    throw new UsageError(
      `this machine has a hub already, whose credentials are in ${ENV_FILE}; 'systemctl restart ${HUB_UNIT.name}' starts it`,
    )
  const ownPort = present[PORT_VARIABLE]
  if (ownPort !== undefined && Number(ownPort) !== address.port)
    warn(
      `the URLs have port ${address.port}, but ${ENV_FILE} sets ${PORT_VARIABLE}=${ownPort}; forward the first port to the second, or change that file`,
    )

  await restore?.stage()
  if (restore?.access !== undefined)
    say("The hub keeps the backup's credentials, so existing URLs stay valid.")
  if (!hasCredentials) {
    const { variables, urlLines } = restore?.access
      ? savedCredentials(restore.access)
      : newCredentials([address])
    if (urlLines.length > 0) await handOut(['# Only for the hub', ...linesOf(variables), ...urlLines], addTo)
    const port = ownPort === undefined ? [`${PORT_VARIABLE}=${address.port}`] : []
    addVariables(ENV_FILE, [...linesOf(variables), ...port])
  }
  await installUnit(HUB_UNIT)
}
