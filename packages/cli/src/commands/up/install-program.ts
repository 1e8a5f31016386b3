import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { checkProgramName } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import type { Command } from 'commander'
import { CONNECT_VARIABLE } from '@conclave/host/base/settings'
import { parseS3Location } from '@conclave/host/s3/s3-location'
import { environmentWithoutFiles } from '../../input/env-file.ts'
import { withVariables } from '../../systemd/environment-file.ts'
import { checkSystemd, installUnit, readIfPresent, UNIT_PATH, type Unit } from '../../systemd/install-unit.ts'
import { PROGRAM_UNIT_PREFIX, PROGRAM_USER } from '../../systemd/program-units.ts'
import { provideHome, provideUser } from '../../systemd/unit-user.ts'
import { say } from '../../terminal/output.ts'
import type { UpOptions } from './up-options.ts'

/** The unit's own `TimeoutStopSec`, which suits the default drain timeout. */
const STOP_TIMEOUT_MS = 150_000

/** Runs this `up` as a systemd unit. A second call replaces the arguments, and restarts the unit. Throws `UsageError` and `Exit`. */
export async function installProgram(
  options: UpOptions,
  command: Command,
  folder: string,
  hasEcosystemFile: boolean,
): Promise<void> {
  const { name, connect, dataDir, clientConfig, drainTimeout = 0 } = options
  if (name === undefined) throw new UsageError('--systemd needs --name, which names the unit')
  checkProgramName(name)
  if (name === 'hub')
    throw new UsageError("--systemd needs another --name, because /etc/conclave-hub.env is the hub's file")
  // Every user can read the unit, so a URL with credentials must be refused before it is written.
  if (options.store?.startsWith('s3://')) parseS3Location(options.store)
  const words = [...commandOfUnit(options.envFile !== undefined), ...argumentsOfUnit(process.argv.slice(2))]
  const settings = [
    // The dash lets the unit start while its link dangles, so that the agent can run the last good release.
    `WorkingDirectory=-${folder.replaceAll('%', '%%')}`,
    `Environment=${quoteForUnit(`PWD=${folder}`)}`,
    // An installed unit stays as it is, and that of 0.7.0 lacks this folder.
    `StateDirectory=conclave-${name}`,
    'StateDirectoryMode=0700',
    'ExecStart=',
    `ExecStart=/usr/bin/env ${words.map(word => quoteForUnit(word.split('$').join('$$'))).join(' ')}`,
  ]
  // The default data folder depends on the real path, so each release would start empty. An ecosystem file handles that itself.
  if ((connect ?? dataDir ?? clientConfig) === undefined && !hasEcosystemFile)
    settings.push(`Environment=${CONNECT_VARIABLE}=embedded:/var/lib/conclave-${name}`)
  // A drain and a stop may each take the drain timeout, and a leading node stops after the others.
  const stopTimeoutMs = 4 * drainTimeout + 10_000
  if (stopTimeoutMs > STOP_TIMEOUT_MS) settings.push(`TimeoutStopSec=${Math.ceil(stopTimeoutMs / 1_000)}`)
  const unit: Unit = {
    name: PROGRAM_UNIT_PREFIX + name,
    file: 'programs/conclave-program@.service',
    user: PROGRAM_USER,
    settings,
  }
  checkSystemd(unit)

  const envFile = `/etc/conclave-${name}.env`
  const variables = variablesOfFlags(command)
  if (command.getOptionValueSource('connect') === 'cli') variables.set(CONNECT_VARIABLE, connect!)
  const text = withVariables(readIfPresent(envFile) ?? '', variables)
  // The agent keeps its files below the home folder.
  if (!provideHome(provideUser(PROGRAM_USER)))
    settings.push(
      `Environment=XDG_DATA_HOME=/var/lib/conclave-${name}.data`,
      `StateDirectory=conclave-${name}.data`,
    )
  say(`The unit runs in ${folder} as the user ${PROGRAM_USER}, with the variables of ${envFile}.`)
  await installUnit(unit, [{ path: envFile, text, mode: 0o600 }])
}

/**
 * Node.js exits if any `--env-file` in its arguments is missing, even one that is meant for the script. A `--` ends that search, so
 * the agent can still fall back to the last good release. The command of some package managers is no Node.js script.
 */
function commandOfUnit(hasEnvFile: boolean): readonly string[] {
  const script = UNIT_PATH.map(folder => join(folder, 'conclave')).find(path => existsSync(path))
  const isNodeScript = script !== undefined && /^#!.*\bnode\n/.test(readIfPresent(script) ?? '')
  return hasEnvFile && isNodeScript ? ['node', '--', script] : ['conclave']
}

/** Removes `--systemd`, and `--connect` with its value, because every user can read a unit and a process's arguments. */
export function argumentsOfUnit(args: readonly string[]): readonly string[] {
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const isRemoved = (word: string, index: number): boolean =>
    /^(--systemd$|--connect(=|$)|-c)/.test(word) || ['-c', '--connect'].includes(args[index - 1] ?? '')
  return args.filter((word, index) => index >= end || !isRemoved(word, index))
}

/** The variables that have set flags. Those from an `--env-file` are `undefined`, because a stored value would override that file. */
function variablesOfFlags(command: Command): Map<string, string | undefined> {
  const shell = environmentWithoutFiles(process.env)
  const names = [command.parent!, command].flatMap(each =>
    each.options.flatMap(option =>
      each.getOptionValueSource(option.attributeName()) === 'env' ? option.envVar! : [],
    ),
  )
  return new Map(names.map(name => [name, shell[name]]))
}

/** systemd understands the escapes of JSON, and expands `%` even inside quotes. */
function quoteForUnit(word: string): string {
  return /^[\w./:=@-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%')
}
