import { UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { addVariables } from '../../input/add-variables.ts'
import { parseVariables } from '../../input/env-syntax.ts'
import { checkSystemd, installUnit, readIfPresent, type Unit } from '../../systemd/install-unit.ts'
import { warn } from '../../terminal/output.ts'
import { ACCESS_VARIABLE, KEY_VARIABLE, type HubValues } from './options.ts'

const UNIT: Unit = { name: 'conclave-hub', file: 'hub/conclave-hub.service', user: 'conclave' }
const ENV_FILE = '/etc/conclave-hub.env'
const PORT_VARIABLE = 'CONCLAVE_HUB_PORT'

/**
 * Throws `UsageError` before `hub init` has printed URLs that no hub would accept. The returned function installs the hub with the
 * lines of its credentials.
 */
export function prepareHubUnit(init: Command): (credentials: readonly string[]) => Promise<void> {
  const hub = init.parent!
  const { address, peers } = hub.opts<HubValues>()
  if (address === undefined || peers)
    throw new UsageError('--systemd installs a single hub, so it takes --address instead of --peers')
  const setting = hub.options.find(
    option => option.long !== '--address' && hub.getOptionValueSource(option.attributeName()) === 'cli',
  )
  if (setting !== undefined)
    throw new UsageError(`--systemd does not take ${setting.long}: set ${setting.envVar} in ${ENV_FILE}`)
  checkSystemd(UNIT)
  const present = parseVariables(readIfPresent(ENV_FILE) ?? '')
  if (present.has(KEY_VARIABLE) || present.has(ACCESS_VARIABLE))
    throw new UsageError(
      `this machine has a hub already, whose credentials are in ${ENV_FILE}; 'systemctl restart ${UNIT.name}' starts it`,
    )
  const ownPort = present.get(PORT_VARIABLE)
  if (ownPort !== undefined && Number(ownPort) !== address.port)
    warn(
      `the URLs have port ${address.port}, but ${ENV_FILE} sets ${PORT_VARIABLE}=${ownPort}; forward the first port to the second, or change that file`,
    )
  const port = ownPort === undefined ? [`${PORT_VARIABLE}=${address.port}`] : []
  return credentials => {
    addVariables(ENV_FILE, [...credentials, ...port])
    return installUnit(UNIT)
  }
}
