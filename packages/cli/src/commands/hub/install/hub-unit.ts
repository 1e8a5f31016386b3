// `hub init --systemd` and `hub join --systemd` check everything first, and only then change the machine. `init-single.ts`,
// `init-peer.ts` and `join-peer.ts` choose the hub's variables, and `install-peer.ts` installs one of three hubs.

import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { codeOf, UsageError } from '@conclave/core'
import { PeerFolder } from '@conclave/hub/peers'
import { makeTreeReadable } from '@conclave/launcher/apache'
import type { Command } from 'commander'
import { parseVariables } from '../../../input/env-syntax.ts'
import {
  checkSystemd,
  isRunning,
  propertyOf,
  readIfPresent,
  type Unit,
} from '../../../systemd/install-unit.ts'
import { provideFolder, provideUser, type User } from '../../../systemd/unit-user.ts'
import type { Variables } from '../options.ts'

export const HUB_UNIT: Unit = { name: 'conclave-hub', file: 'hub/conclave-hub.service', user: 'conclave' }
export const ENV_FILE = '/etc/conclave-hub.env'
const STATE_FOLDER = '/var/lib/conclave'

/** The hub's unit on this machine, which need not be installed yet. */
export interface LocalHub {
  /** Those of the unit, overridden by `ENV_FILE`. */
  readonly variables: Variables
  readonly dataDir: string
  readonly data: PeerFolder['data']
  readonly isRunning: boolean
}

/** Throws `UsageError` without systemd and root, and for a flag of `hub` that is not among `flags`. */
export function inspectHub(command: Command, flags: readonly string[]): LocalHub {
  const hub = command.parent!
  const setting = hub.options.find(
    option => !flags.includes(option.long!) && hub.getOptionValueSource(option.attributeName()) === 'cli',
  )
  if (setting !== undefined)
    throw new UsageError(`--systemd does not take ${setting.long}: set ${setting.envVar} in ${ENV_FILE}`)
  checkSystemd(HUB_UNIT)
  shareInstallation()
  const assignments = propertyOf(HUB_UNIT, 'Environment').matchAll(/"(\w+)=([^"]*)"|(\w+)=(\S*)/g)
  const ofUnit = [...assignments].map(match => [match[1] ?? match[3]!, match[2] ?? match[4]] as const)
  const variables = { ...Object.fromEntries(ofUnit), ...readEnvFile() }
  const dataDir = resolve('/', variables['CONCLAVE_HUB_DATA'] || `${STATE_FOLDER}/data`)
  return { variables, dataDir, data: new PeerFolder(dataDir).data, isRunning: isRunning(HUB_UNIT) }
}

/** npm applies root's umask, which may keep the users of the units from reading Conclave. A clone stays as it is. */
function shareInstallation(): void {
  const [installation] = /^.*\/node_modules\/conclave(?=\/)/.exec(fileURLToPath(import.meta.url)) ?? []
  if (installation !== undefined) makeTreeReadable(installation)
}

export function readEnvFile(): Variables {
  try {
    return Object.fromEntries(parseVariables(readIfPresent(ENV_FILE) ?? ''))
  } catch (error) {
    throw codeOf(error) === 'EACCES' ? new UsageError(`only root can read ${ENV_FILE}`, error) : error
  }
}

/** Creates the hub's user and its data folder, and returns the folder's owner. */
export function provideDataFolder({ dataDir }: LocalHub): User {
  const user = provideUser(HUB_UNIT.user)
  for (const folder of [STATE_FOLDER, dataDir]) provideFolder(folder, user)
  return statSync(dataDir)
}
