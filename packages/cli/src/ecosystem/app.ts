// Reads one app of an ecosystem file.

import { availableParallelism } from 'node:os'
import { basename, extname, resolve } from 'node:path'
import type { Conventions } from '@conclave/cluster'
import { definedOf, expandHome, isRecord, parseWholeNumber } from '@conclave/core'
import type { Option } from 'commander'
import type { AppSettings } from '@conclave/host/daemon/plan/planned-app'
import { OPERATOR_VARIABLES } from '../input/operator-variables.ts'
import { commandOf, type AppCommand } from './app-command.ts'
import { Fields } from './app-fields.ts'
import { logSettingsOf } from './app-logs.ts'
import { watchSettingsOf } from './app-watch.ts'
import { ownSettingsOf, startOfflineOf } from './own-settings.ts'

const DEFAULT_READY_TIMEOUT_MS = 3_000
const DEFAULT_START_TIMEOUT_MS = 30_000
/** pm2 takes a `kill_timeout` of 0 for its default. */
const PM2_KILL_TIMEOUT_MS = 1_600
const MAX_INSTANCES = 10_000

/** Ignoring these would change what runs. Each has its aliases, and what to do instead. */
const REFUSED: readonly (readonly [keys: readonly string[], advice: string])[] = [
  [['cron_restart', 'cron'], "run 'conclave restart' or 'conclave schedule' at those times"],
  [['stop_exit_codes'], 'the agent restarts a replica after every exit'],
  [['uid', 'user', 'gid'], 'run the agent as that user'],
  [['filter_env'], 'start the agent without those variables'],
]
const REFUSED_IF_FALSE: Readonly<Record<string, string>> = {
  autorestart: 'the agent restarts a replica after every exit',
  autostart: "leave the app out with --only, or use 'conclave stop'",
}

export interface App {
  readonly name: string
  /** The absolute name of its working folder, with its links unresolved. */
  readonly folder: string
  readonly command: AppCommand
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The value that its `PORT` would have under pm2. */
  readonly port: string | undefined
  readonly isCluster: boolean
  readonly conventions: Omit<Conventions, 'port'>
  readonly settings: AppSettings
  readonly hasEnvironment: boolean
  readonly ignoredKeys: readonly string[]
  readonly warnings: readonly string[]
}

/** What all apps of a file share. */
export interface FileContext {
  readonly file: string
  /** The real path of the folder in which `up` runs. pm2 resolves `cwd` against it, too. */
  readonly base: string
  readonly nameOf: (path: string) => string
  /** The value of `--env`. */
  readonly environment: string | undefined
  /** These override the agent's variables, and the app's override these. */
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The variables of this environment under the key `deploy`. They are part of `variables`. */
  readonly deployVariables: Readonly<Record<string, string>>
  readonly flags: readonly Option[]
  /** The value of the flag, or its default. An app's own key overrides it. */
  readonly startOffline: boolean
}

/** Returns the name in the file, and the name of the program, which allows fewer characters. */
export function namesOf(
  value: unknown,
  index: number,
  { file, environment }: FileContext,
): readonly [string, string] {
  const fields = new Fields(isRecord(value) ? value : {}, `${file}, app ${index + 1}`)
  if (!isRecord(value)) throw fields.error('it must be an object with a script')
  const script = scriptOf(fields)
  const suffix = fields.flag('append_env_to_name') && environment !== undefined ? `-${environment}` : ''
  const given = (fields.text('name') ?? basename(script, extname(script))) + suffix
  const name = given
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[^\w-]+/g, '-')
    .replace(/^[-_]+/, '')
    .slice(0, 63)
  if (name === '') throw fields.error('name needs a Latin letter or a digit')
  return [given, name]
}

/** Throws `UsageError`. */
export function appOf(
  value: Readonly<Record<string, unknown>>,
  [given, name]: readonly [string, string],
  context: FileContext,
): App {
  const fields = new Fields(value, `${context.file}, app ${given}`)
  fields.any('name', 'append_env_to_name')
  refuseUnsupported(fields)
  const variables = variablesOf(fields, context)
  const valueOf = (variable: string): string | undefined =>
    variable in variables ? variables[variable] : process.env[variable]
  const cwd = resolve(context.base, expandHome(fields.text('cwd') ?? ''))
  const command = commandOf(fields, scriptOf(fields), {
    cwd,
    searchPath: valueOf('PATH') ?? '',
    nameOf: context.nameOf,
  })
  const instances = instancesOf(fields)
  const mode = fields.flag('execute_command')
    ? 'fork'
    : fields
        .text('exec_mode')
        ?.toLowerCase()
        .replace(/_mode$/, '')
  if (mode !== undefined && mode !== 'fork' && mode !== 'cluster')
    throw fields.error("exec_mode must be 'fork' or 'cluster'")
  // Many files say `instances: 1` for a bot or a worker, while the shell or dotenv has the `PORT` of another app.
  const hasOwnPort = 'PORT' in ownVariablesOf(fields, context.environment)
  const impliesCluster = command.isJavaScript && instances !== undefined && (instances > 1 || hasOwnPort)
  const hasChannel = command.isJavaScript
  const [waitsForReady, listenTimeoutMs] = [
    fields.flag('wait_ready') === true,
    fields.milliseconds('listen_timeout') || undefined,
  ]
  const canSendReady = hasChannel && !command.isLauncher
  const memoryBytes = fields.memoryBytes('max_memory_restart')
  const canLimitMemory = process.platform !== 'win32'
  const isCluster = mode === undefined ? impliesCluster : mode === 'cluster'
  const killTimeoutMs = fields.milliseconds('kill_timeout')
  const stopsByMessage = fields.flag('shutdown_with_message') === true
  if (stopsByMessage && !canSendReady)
    fields.warn("it gets SIGINT instead of the message 'shutdown', because Node.js does not run it directly")
  return {
    name,
    folder: context.nameOf(cwd),
    command,
    variables,
    port: valueOf('PORT') || undefined,
    isCluster,
    conventions: {
      instanceVariable: fields.text('instance_var') ?? 'NODE_APP_INSTANCE',
      incrementedVariable: fields.text('increment_var'),
      hasChannel,
      readyTimeoutMs:
        waitsForReady && canSendReady ? (listenTimeoutMs ?? DEFAULT_READY_TIMEOUT_MS) : undefined,
      stopsByMessage: stopsByMessage && canSendReady,
      restartDelayMs: fields.milliseconds('restart_delay') || undefined,
    },
    settings: {
      nodes: instances ?? 1,
      ...definedOf({
        ...watchSettingsOf(fields),
        startOffline: (startOfflineOf(fields) ?? context.startOffline) || undefined,
        logs: logSettingsOf(fields, { cwd, nameOf: context.nameOf }),
        maxMemory: canLimitMemory ? memoryBytes && memoryBytes / 2 ** 20 : undefined,
        drainTimeout: killTimeoutMs === 0 ? PM2_KILL_TIMEOUT_MS : killTimeoutMs,
        // pm2 never kills a slow start, so `listen_timeout` can only lengthen ours.
        startTimeout:
          2 * (listenTimeoutMs ?? 0) > DEFAULT_START_TIMEOUT_MS ? 2 * listenTimeoutMs! : undefined,
      }),
      ...ownSettingsOf(fields, context.flags),
    },
    hasEnvironment: `env_${context.environment}` in value,
    ignoredKeys: [
      ...fields.unread.filter(key => !key.startsWith('env_') || !isRecord(value[key] ?? {})),
      ...(memoryBytes !== undefined && !canLimitMemory ? ['max_memory_restart'] : []),
    ],
    warnings: [
      ...(name === given ? [] : [`the app '${given}' runs under the name ${name}`]),
      ...(waitsForReady && !canSendReady
        ? [`${name} cannot send 'ready', because Node.js does not run it directly; use conclave.check`]
        : []),
      ...fields.warnings,
    ],
  }
}

function scriptOf(fields: Fields): string {
  const script = fields.text('script', 'exec', 'cmd', 'command')?.trim()
  if (!script) throw fields.error('it has no script')
  return script
}

function refuseUnsupported(fields: Fields): void {
  for (const [keys, advice] of REFUSED)
    for (const key of keys) {
      const value = fields.any(key)
      // `cron_restart: 0` turns that feature off, but 0 is an exit code and a user.
      const isOff =
        value === undefined ||
        value === false ||
        (Array.isArray(value) && value.length === 0) ||
        (key.startsWith('cron') && Number(value) === 0)
      if (!isOff) throw fields.error(`${key} is not supported; ${advice}`)
    }
  for (const [key, advice] of Object.entries(REFUSED_IF_FALSE))
    if (fields.flag(key) === false) throw fields.error(`${key}: false is not supported; ${advice}`)
}

function variablesOf(fields: Fields, context: FileContext): App['variables'] {
  const { environment, variables: shared, deployVariables } = context
  const own = ownVariablesOf(fields, environment, deployVariables)
  const variables = Object.entries({ ...shared, ...own })
  return Object.fromEntries(variables.filter(([name]) => !OPERATOR_VARIABLES.includes(name)))
}

/** As under pm2, `overrides` win over `env`, but not over `env_NAME`. */
function ownVariablesOf(
  fields: Fields,
  environment: string | undefined,
  overrides: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const port = fields.text('port')
  return {
    ...textsOf(fields.record('env')),
    ...(port !== undefined && { PORT: port }),
    ...overrides,
    ...(environment !== undefined && textsOf(fields.record(`env_${environment}`))),
  }
}

/** Numbers, booleans and objects become their JSON. */
export function textsOf(values: Readonly<Record<string, unknown>> = {}): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  )
}

/** `max` and 0 mean one for each core, and a negative number means that many fewer. */
function instancesOf(fields: Fields): number | undefined {
  const text = fields.text('instances')?.trim().toLowerCase()
  if (text === undefined) return undefined
  const count = text === 'max' ? 0 : parseWholeNumber(text)
  if (count === undefined || count > MAX_INSTANCES)
    throw fields.error(`instances must be a whole number up to ${MAX_INSTANCES}, or 'max'`)
  return count > 0 ? count : Math.max(1, availableParallelism() + count)
}
