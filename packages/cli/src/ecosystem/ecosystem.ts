import { dirname, resolve } from 'node:path'
import { codeOf, expandHome, isRecord, movePath, realPathOf, UsageError } from '@conclave/core'
import type { Option } from 'commander'
import { canSavePlan } from '@conclave/host/connect/agent-defaults'
import { collidingPathsOf, type LogSettings } from '@conclave/host/daemon/logs/log-settings'
import type { Variables } from '@conclave/host/daemon/plan/caller-variables'
import type { Ecosystem } from '@conclave/host/daemon/plan/planned-app'
import { readEnvFiles, relocated } from '../input/env-file.ts'
import { Fields } from './app-fields.ts'
import { logSettingsOf } from './app-logs.ts'
import { portPlanOf, type PortPlan } from './app-ports.ts'
import { appOf, namesOf, textsOf, type App, type FileContext } from './app.ts'
import { withSnakeKeys } from './camel-keys.ts'
import { describeIgnoredKeys, describeIgnoredVariables } from './differences.ts'
import { checkFileSettings } from './own-settings.ts'
import { loadWithVariables } from './load-file.ts'

type Values = Readonly<Record<string, unknown>>

export interface EcosystemOptions {
  /** All paths are absolute, with their links unresolved. */
  readonly file: string
  /** The folder in which `up` runs. */
  readonly folder: string
  readonly envFiles: readonly string[]
  readonly environment: string | undefined
  readonly only: readonly string[] | undefined
  /** The options of `up`. */
  readonly flags: readonly Option[]
  /** The value of the flag, which an app's key of the same name overrides. */
  readonly startOffline?: boolean | undefined
  /** These override the agent's variables, only while the file is evaluated. */
  readonly callerVariables?: Variables | undefined
  /** An agent rereads the file, so an app of `only` may have left it. */
  readonly isRunning?: boolean | undefined
}

/** Throws `UsageError` with the file's name. See `RecipeSource.read` for `relocate`. */
export async function readEcosystem(
  options: EcosystemOptions,
  relocate: (path: string) => string = path => path,
): Promise<Ecosystem> {
  const { folder, environment, only, flags } = options
  const file = relocated(options.file, relocate)
  const base = relocate(realPathOf(folder))
  const fileVariables = readEnvFiles(options.envFiles.map(path => relocated(path, relocate)))
  const loaded = await loadWithVariables(
    file,
    { cwd: base, env: { ...process.env, ...fileVariables, PWD: base } },
    options.callerVariables ?? {},
  )
  const { entries, top } = entriesOf(loaded.value, file)
  checkFileSettings(top)
  const deployVariables = deployVariablesOf(top, environment)
  const context: FileContext = {
    file,
    base,
    // `__dirname` has its links resolved, but later restarts must follow them.
    nameOf: path => movePath(movePath(path, base, folder), realPathOf(dirname(file)), dirname(options.file)),
    environment,
    variables: { ...fileVariables, ...loaded.variables, ...deployVariables },
    deployVariables,
    flags,
    startOffline: options.startOffline ?? canSavePlan(),
  }
  const named = entries.map((value, index) => ({ value, names: namesOf(value, index, context) }))
  const chosen = named.filter(({ names }) => only?.some(name => names.includes(name)) ?? true)
  const missing = only?.find(name => !named.some(({ names }) => names.includes(name)))
  if (missing !== undefined && (options.isRunning !== true || chosen.length === 0))
    throw new UsageError(
      `${file} has no app '${missing}'; its apps are ${named.map(({ names }) => names[0]).join(', ')}`,
    )
  const apps = chosen.map(({ value, names }) => appOf(withSnakeKeys(value as Values), names, context))
  const planned = withPorts(apps, file)
  const ignored = [...new Set([...top.unread, ...planned.flatMap(({ app }) => app.ignoredKeys)])]
  const lacksEnvironment = environment !== undefined && !planned.some(({ app }) => app.hasEnvironment)
  // Another agent may run the apps that `only` leaves out.
  const allLogs = [
    ...planned.map(({ app }) => app.settings.logs),
    ...named.filter(each => !chosen.includes(each)).map(({ value }) => logsOfOtherApp(value, context)),
  ].filter(logs => logs !== undefined)
  return {
    apps: planned.map(({ app: { name, folder: own, command, variables, conventions }, ports }) => ({
      name,
      recipe: {
        folder: own,
        command: command.words,
        variables,
        conventions: { ...conventions, port: ports.port, unreachableAdvice: ports.unreachableAdvice },
      },
      settings: withOwnLogFiles(ports.settings, allLogs),
      obstacle: command.obstacle,
      advice: ports.advice,
    })),
    variables: { ...process.env, ...fileVariables, ...loaded.variables },
    warnings: [
      ...describeIgnoredKeys(ignored, file),
      ...describeIgnoredVariables(name =>
        planned.some(({ app }) => !!(app.variables[name] ?? process.env[name])),
      ),
      ...(lacksEnvironment ? [`no app of ${file} has the key env_${environment}`] : []),
      ...planned.flatMap(({ app }) => app.warnings),
      ...planned.flatMap(({ ports }) => ports.warnings),
    ],
  }
}

/** A mistake in an app that `only` leaves out must not stop the other apps. */
function logsOfOtherApp(value: unknown, { file, base, nameOf }: FileContext): LogSettings | undefined {
  const fields = new Fields(withSnakeKeys(value as Values), file)
  try {
    return logSettingsOf(fields, { cwd: resolve(base, expandHome(fields.text('cwd') ?? '')), nameOf })
  } catch (error) {
    if (codeOf(error) !== 'USAGE') throw error
    return undefined
  }
}

function withOwnLogFiles(settings: App['settings'], allLogs: readonly LogSettings[]): App['settings'] {
  const { logs = {}, nodes } = settings
  const wholePaths = collidingPathsOf(
    logs,
    allLogs.filter(other => other !== logs),
    nodes,
  )
  return wholePaths.length === 0 ? settings : { ...settings, logs: { ...logs, wholePaths } }
}

interface AppWithPorts {
  readonly app: App
  readonly ports: PortPlan
}

/** Throws `UsageError`. */
function withPorts(apps: readonly App[], file: string): readonly AppWithPorts[] {
  const twin = apps.find((app, index) => apps.findIndex(({ name }) => name === app.name) < index)
  if (twin !== undefined)
    throw new UsageError(`${file} has two apps named ${twin.name}; give each its own name`)
  return apps.map(app => ({
    app,
    ports: portPlanOf(
      app,
      apps.filter(other => other !== app),
      file,
    ),
  }))
}

/** A file has one app, a list of apps, or either under `apps`. */
function entriesOf(
  value: unknown,
  file: string,
): { readonly entries: readonly unknown[]; readonly top: Fields } {
  const isWrapped = isRecord(value) && ('apps' in value || 'pm2' in value)
  const top = new Fields(isWrapped ? value : {}, file)
  if (top.any('static') !== undefined)
    throw top.error("static needs pm2's own file server; add an app that serves the files")
  const entries = [(isWrapped ? top.any('apps', 'pm2') : value) ?? []].flat()
  if (
    entries.length === 0 ||
    (!isWrapped && !entries.some(entry => isRecord(entry) && Object.keys(entry).length > 0))
  )
    throw new UsageError(`${file} has no app; it needs a list under the key apps, each with a script`)
  return { entries, top }
}

/** pm2 also takes the variables of an environment from the settings of `pm2 deploy`. */
function deployVariablesOf(top: Fields, environment: string | undefined): Record<string, string> {
  const deploy = top.peek('deploy')
  const target = isRecord(deploy) && environment !== undefined ? deploy[environment] : undefined
  return isRecord(target) && isRecord(target['env']) ? textsOf(target['env']) : {}
}
