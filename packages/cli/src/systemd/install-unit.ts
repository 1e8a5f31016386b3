// `--systemd` installs one of the units in `deploy` unchanged, and puts what is special to this machine into a drop-in.

import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { nodeClock, parseJson, sleep, UsageError } from '@conclave/core'
import { FAILURE_LINES } from '@conclave/host/daemon/control/local-presence'
import { Exit, ExitCode } from '../exit.ts'
import { interruptSignal } from '../interrupt.ts'
import { say, sayAt } from '../terminal/output.ts'
import { run } from './run.ts'
import { START_FILE_VARIABLE, type StartReport } from './start-report.ts'
import { provideUser } from './unit-user.ts'

const UNIT_FOLDER = '/etc/systemd/system'
/** The `PATH` of a unit. */
export const UNIT_PATH: readonly string[] = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin']
const POLL_MS = 200

export interface Unit {
  /** Such as `conclave-program@shop`. */
  readonly name: string
  /** The unit's file, below `deploy`. */
  readonly file: string
  /** The user that this file names. */
  readonly user: string
  /** Further lines for the section `[Service]`. */
  readonly settings?: readonly string[]
  /** Resolves to the unit's state, such as `is ready`, once its start has succeeded. Default: the unit's `StartReport` decides. */
  readonly pollStart?: () => Promise<string | undefined>
}

/** A file that configures a unit. Without a `text`, it does not exist. */
export interface UnitFile {
  readonly path: string
  readonly text: string | undefined
  readonly mode: number
}

/** Throws `UsageError` if this machine cannot run the unit. It changes nothing. */
export function checkSystemd({ file }: Unit): void {
  if (!existsSync('/run/systemd/system')) throw new UsageError('--systemd needs a machine that runs systemd')
  if (process.getuid?.() !== 0) throw new UsageError('--systemd needs root')
  const missing = ['node', 'conclave'].find(name => !UNIT_PATH.some(folder => existsSync(join(folder, name))))
  if (missing !== undefined)
    throw new UsageError(
      `systemd would not find ${missing} in /usr/local/bin or /usr/bin: install Node.js there, and Conclave with 'npm install -g'`,
    )
  if (!existsSync(shippedUnit(file)))
    throw new UsageError('--systemd needs the standard tarball of Conclave, which contains the units')
}

/**
 * Writes the files, enables and restarts the unit, and resolves when it is ready. Otherwise it shows the unit's last lines, and
 * throws `Exit`. A unit that was running then returns to its previous files, unless it works with its last good release.
 */
export async function installUnit(unit: Unit, ownFiles: readonly UnitFile[] = []): Promise<void> {
  const { name, file, user } = unit
  provideUser(user)
  const installed = join(UNIT_FOLDER, basename(file))
  // An operator may have edited an installed unit.
  if (!existsSync(installed)) copyFileSync(shippedUnit(file), installed)
  const wasRunning = isRunning(unit)
  const files = [...ownFiles, dropInOf(unit)]
  const previous = files.map(each => ({ ...each, text: readIfPresent(each.path) }))
  say(`Starting ${name}. Its log is in 'journalctl -u ${name}'.`)
  restartWith(name, files)
  if (await awaitStart(unit)) return
  if (readReport(name)?.isFallback) throw new Exit(ExitCode.failure)

  const goesBack = wasRunning && previous.some(({ text }, index) => text !== files[index]!.text)
  if (goesBack) restartWith(name, previous)
  const consequence = goesBack
    ? 'systemd starts it again with its previous settings'
    : `systemd keeps trying until you run 'systemctl disable --now ${name}'`
  sayAt('error', `conclave: ${name} has not started as the user ${user}; ${consequence}`)
  throw new Exit(ExitCode.failure)
}

/** Resolves to whether the unit's current run has started. It says so, or shows the unit's last lines. */
export async function awaitStart(unit: Unit): Promise<boolean> {
  const { name, pollStart } = unit
  const signal = interruptSignal()
  const invocation = propertyOf(unit, 'InvocationID')
  for (; ; await sleep(nodeClock, POLL_MS, signal)) {
    const report = pollStart === undefined ? readReport(name) : undefined
    const state = report?.isReady ? 'is ready' : await pollStart?.()
    if (state !== undefined) {
      for (const [level, line] of report?.said ?? []) sayAt(level, line)
      say(`${name} ${state}, and starts at every boot.`)
      return true
    }
    if (report !== undefined || !isRunning(unit) || propertyOf(unit, 'InvocationID') !== invocation) break
  }
  run('journalctl', '--sync')
  const filter = `_SYSTEMD_INVOCATION_ID=${invocation}`
  for (const line of run('journalctl', '--output=cat', `--lines=${FAILURE_LINES}`, filter).split('\n'))
    say(line)
  return false
}

export function propertyOf({ name }: Unit, key: string): string {
  return run('systemctl', 'show', '--value', '--property', key, name)
}

export function isRunning(unit: Unit): boolean {
  return propertyOf(unit, 'SubState') === 'running'
}

/** Whether the unit is enabled and runs, and `installUnit` would change none of its files. */
export function isInstalled(unit: Unit, ownFiles: readonly UnitFile[]): boolean {
  const isSame = [...ownFiles, dropInOf(unit)].every(({ path, text }) => readIfPresent(path) === text)
  return isSame && isRunning(unit) && propertyOf(unit, 'UnitFileState') === 'enabled'
}

function dropInOf({ name, settings = [] }: Unit): UnitFile {
  const lines = [
    "# Written by Conclave's flag --systemd. Put your own settings into another file, with 'systemctl edit'.",
    '[Service]',
    `RuntimeDirectory=${name}`,
    `Environment=${START_FILE_VARIABLE}=${startFileOf(name)}`,
    ...settings,
  ]
  return {
    path: join(UNIT_FOLDER, `${name}.service.d/conclave.conf`),
    text: `${lines.join('\n')}\n`,
    mode: 0o644,
  }
}

function restartWith(name: string, files: readonly UnitFile[]): void {
  for (const { path, text, mode } of files) {
    if (text === undefined) {
      rmSync(path, { force: true })
      continue
    }
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(`${path}.draft`, text, { mode, flush: true })
    renameSync(`${path}.draft`, path)
  }
  run('systemctl', 'daemon-reload')
  run('systemctl', 'enable', name)
  run('systemctl', 'restart', name)
}

/** Returns the text of a file, or `undefined` if it does not exist. */
export function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

function startFileOf(name: string): string {
  return `/run/${name}/start`
}

/** Returns `undefined` until the unit has written its whole report. */
function readReport(name: string): StartReport | undefined {
  return parseJson(Buffer.from(readIfPresent(startFileOf(name)) ?? '')) as StartReport | undefined
}

/** `deploy` lies beside `packages` in a clone, and beside `lib` in the tarball. */
function shippedUnit(file: string): string {
  return fileURLToPath(new URL(`../../../../deploy/${file}`, import.meta.url))
}
