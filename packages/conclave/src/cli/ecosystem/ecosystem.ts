import { dirname } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Recipe, RecipeSource } from '@conclave/cluster'
import { isRecord, movePath, realPathOf, UsageError } from '@conclave/core'
import type { Option } from 'commander'
import { readEnvFiles, relocated } from '../input/env-file.ts'
import { startProblem } from '../input/start-folder.ts'
import { Fields } from './app-fields.ts'
import { portPlanOf } from './app-ports.ts'
import { appOf, namesOf, textsOf, type App, type FileContext } from './app.ts'
import { loadFile } from './load-file.ts'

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
}

export interface PlannedApp {
  readonly name: string
  readonly recipe: Recipe & Required<Pick<Recipe, 'command' | 'folder' | 'conventions'>>
  readonly settings: App['settings']
  /** Why it cannot start now. */
  readonly obstacle: string | undefined
  /** See `PortPlan.advice`. */
  readonly advice: string | undefined
}

export interface Ecosystem {
  readonly apps: readonly PlannedApp[]
  readonly warnings: readonly string[]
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
  const loaded = await loadFile(file, { cwd: base, env: { ...process.env, ...fileVariables, PWD: base } })
  const { entries, top } = entriesOf(loaded.value, file)
  const context: FileContext = {
    file,
    base,
    // `__dirname` has its links resolved, but later restarts must follow them.
    nameOf: path => movePath(movePath(path, base, folder), realPathOf(dirname(file)), dirname(options.file)),
    environment,
    variables: { ...fileVariables, ...loaded.variables, ...deployVariablesOf(top, environment) },
    flags,
  }
  const named = entries.map((value, index) => ({ value, names: namesOf(value, index, context) }))
  const missing = only?.find(name => !named.some(({ names }) => names.includes(name)))
  if (missing !== undefined)
    throw new UsageError(
      `${file} has no app '${missing}'; its apps are ${named.map(({ names }) => names[0]).join(', ')}`,
    )
  const apps = named
    .filter(({ names }) => only?.some(name => names.includes(name)) ?? true)
    .map(({ value, names }) => appOf(value as Readonly<Record<string, unknown>>, names, context))
  const twin = apps.find((app, index) => apps.findIndex(({ name }) => name === app.name) < index)
  if (twin !== undefined)
    throw new UsageError(`${file} has two apps named ${twin.name}; give each its own name`)
  const plans = apps.map(app =>
    portPlanOf(
      app,
      apps.filter(other => other !== app),
      file,
    ),
  )
  const ignored = [...new Set([...top.unread, ...apps.flatMap(({ ignoredKeys }) => ignoredKeys)])]
  const lacksEnvironment = environment !== undefined && !apps.some(({ hasEnvironment }) => hasEnvironment)
  return {
    apps: apps.map(({ name, folder: own, command, variables, conventions }, index) => ({
      name,
      recipe: {
        folder: own,
        command: command.words,
        variables,
        conventions: { ...conventions, port: plans[index]!.port },
      },
      settings: plans[index]!.settings,
      obstacle: command.obstacle,
      advice: plans[index]!.advice,
    })),
    warnings: [
      ...(ignored.length === 0 ? [] : [`these keys of ${file} have no effect: ${ignored.join(', ')}`]),
      ...(lacksEnvironment ? [`no app of ${file} has the key env_${environment}`] : []),
      ...[...apps, ...plans].flatMap(({ warnings }) => warnings),
    ],
  }
}

/** Rereads the file for each restart of one app. `started` is what the agent has started with. */
export function recipesOf(app: PlannedApp, started: Ecosystem, options: EcosystemOptions): RecipeSource {
  const { file } = options
  const advice = "needs a new agent: run 'conclave down', and 'conclave up' again"
  return {
    first: app.recipe,
    problem: startProblem(),
    async read({ relocate, warn }) {
      const present = await readEcosystem(options, relocate)
      const next = present.apps.find(({ name }) => name === app.name)
      if (next === undefined)
        throw new UsageError(`${file} no longer has the app ${app.name}; removing it ${advice}`)
      if (next.obstacle !== undefined) throw new UsageError(`${file}, app ${app.name}: ${next.obstacle}`)
      if ((next.recipe.conventions?.port === 'assigned') !== (app.recipe.conventions?.port === 'assigned'))
        throw new UsageError(`${file} changes who listens on the PORT of ${app.name}, which ${advice}`)
      const edits = [
        ...changedSettings(app, next).map(name => `the changed ${name} of ${app.name}`),
        ...present.apps.flatMap(({ name }) =>
          started.apps.some(each => each.name === name) ? [] : `the new app ${name}`,
        ),
      ]
      for (const edit of edits) warn(`${edit} ${advice}`)
      for (const warning of present.warnings) if (!started.warnings.includes(warning)) warn(warning)
      return next.recipe
    },
  }
}

const NAMES_IN_FILE: Readonly<Record<string, string>> = {
  nodes: 'instances',
  listen: 'PORT or conclave.listen',
  watch: 'watch',
  maxMemory: 'max_memory_restart',
  drainTimeout: 'kill_timeout',
  startTimeout: 'listen_timeout or conclave.startTimeout',
}

function changedSettings(a: PlannedApp, b: PlannedApp): readonly string[] {
  const valuesOf = ({ settings, recipe }: PlannedApp): Record<string, unknown> => ({
    ...settings,
    CONCLAVE_CONNECT: recipe.variables['CONCLAVE_CONNECT'],
  })
  const [before, after] = [valuesOf(a), valuesOf(b)]
  return Object.keys({ ...before, ...after })
    .filter(name => !isDeepStrictEqual(before[name], after[name]))
    .map(name => NAMES_IN_FILE[name] ?? (name === 'CONCLAVE_CONNECT' ? name : `conclave.${name}`))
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
  if (top.any('conclave') !== undefined) throw top.error('the key conclave belongs into an app')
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
