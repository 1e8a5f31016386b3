import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { codeOf, messageOf, nodeClock, realPathOf, UsageError } from '@conclave/core'
import { readTextFile } from '@conclave/host/base/text-file'
import { builtProgram } from '@conclave/host/base/built-module'
import { changedVariables, type Variables } from '@conclave/host/daemon/plan/caller-variables'
import type { Evaluated, Evaluation } from './evaluate.ts'

export const EVALUATION_TIMEOUT_MS = 30_000
/** A shorter value, such as `1`, would match all over a message. */
const MIN_HIDDEN_CHARS = 4

export interface LoadedFile {
  readonly value: unknown
  /** The variables that the file has set or removed while it was evaluated. */
  readonly variables: Readonly<Record<string, string | undefined>>
}

/** Where and with which variables a file is evaluated. */
export interface Surroundings {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
}

/** Like `loadFile`, with the variables of a caller on top of the agent's. */
export async function loadWithVariables(
  path: string,
  { cwd, env }: Surroundings,
  given: Variables,
): Promise<LoadedFile> {
  const changed = Object.entries(changedVariables(given, env))
  if (changed.length === 0) return loadFile(path, { cwd, env })
  const [loaded, alone] = await Promise.all([
    loadFile(path, { cwd, env: { ...env, ...given } }).catch((error: unknown) => {
      throw codeOf(error) === 'USAGE' ? new UsageError(withoutValues(messageOf(error), path, changed)) : error
    }),
    loadFile(path, { cwd, env }).catch(() => undefined),
  ])
  // dotenv skips a variable that the caller has set. The apps still need that variable, and the agent lacks it.
  const skipped = changed.filter(([name]) => alone?.variables[name] !== undefined)
  return { value: loaded.value, variables: { ...Object.fromEntries(skipped), ...loaded.variables } }
}

/** The file's own error message may quote a variable. */
function withoutValues(
  message: string,
  path: string,
  variables: readonly (readonly [string, string])[],
): string {
  const start = message.startsWith(path) ? path : ''
  return (
    start +
    variables
      .filter(([, value]) => value.length >= MIN_HIDDEN_CHARS)
      .sort(([, a], [, b]) => b.length - a.length)
      .reduce((text, [name, value]) => text.replaceAll(value, () => `$${name}`), message.slice(start.length))
  )
}

/** Throws `UsageError` with the file's name. */
export async function loadFile(path: string, surroundings: Surroundings): Promise<LoadedFile> {
  const text = readTextFile(path)
  if (text.trim() === '') throw new UsageError(`${path} is empty`)
  if (/\.ya?ml$/i.test(path)) return { value: await parseYaml(path, text), variables: {} }
  if (!/\.json$/i.test(path)) return evaluate(path, { path: realPathOf(path) }, surroundings)
  try {
    return { value: JSON.parse(text), variables: {} }
  } catch {
    // pm2 reads JSON as JavaScript, so many files have comments, single quotes or trailing commas.
    return evaluate(path, { path, text }, surroundings)
  }
}

async function parseYaml(path: string, text: string): Promise<unknown> {
  const { parse } = await import('yaml')
  try {
    return parse(text, { merge: true, logLevel: 'error' })
  } catch (error) {
    throw new UsageError(`${path} is not valid YAML: ${messageOf(error).replace(/:?\n[^]*/, '')}`, error)
  }
}

async function evaluate(name: string, request: Evaluation, { cwd, env }: Surroundings): Promise<LoadedFile> {
  const child = fork(fileURLToPath(builtProgram('evaluate')), {
    cwd,
    env,
    execArgv: [],
    stdio: ['ignore', 2, 2, 'ipc'],
    ...{ windowsHide: true },
  })
  // An interrupted command does not wait for the result.
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  let timer: { cancel(): void } | undefined
  const result = await new Promise<Evaluated>(resolve => {
    timer = nodeClock.setTimer(EVALUATION_TIMEOUT_MS, () =>
      resolve({ failure: `it has not finished within ${EVALUATION_TIMEOUT_MS / 1_000} s` }),
    )
    child
      .on(
        'message',
        message =>
          typeof message === 'string' && message.startsWith('{') && resolve(JSON.parse(message) as Evaluated),
      )
      .on('error', error => resolve({ failure: error.message }))
      .on('close', (code, signal) =>
        resolve({ failure: `it has ended its process (${signal ?? `exit code ${code}`})` }),
      )
      .send(request)
  })
  timer!.cancel()
  process.off('exit', kill)
  kill()
  if ('failure' in result) {
    const line = /^:(\d+)/.exec(result.stack?.split(request.path)[1] ?? '')?.[1]
    const place = line === undefined ? '' : ` (line ${line})`
    throw new UsageError(
      `${name} cannot be loaded${place}: ${result.failure.replace(/\nRequire stack:[^]*/, '')}`,
    )
  }
  const names = Object.keys({ ...env, ...result.variables })
  const changed = names.filter(
    each => env[each] !== result.variables[each] && !each.startsWith('NODE_CHANNEL_'),
  )
  return {
    value: result.value,
    variables: Object.fromEntries(changed.map(each => [each, result.variables[each]])),
  }
}
