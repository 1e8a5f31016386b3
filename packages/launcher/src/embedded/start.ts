import { closeSync, openSync } from 'node:fs'
import { codeOf, ConclaveError, isUnixSocket, nodeClock, UsageError } from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { EmbeddedServerError } from '../embedded-server-error.ts'
import { describeServer, findOwnServer } from './find.ts'
import { makeServerFolder, unusableFolder } from './folder.ts'
import { launchServer, LOCKED_EXIT_CODE, USAGE_EXIT_CODE, type Launched } from './launch.ts'
import { argumentsOf, saveSettings, type StartSettings } from './settings.ts'
import type { Caller } from '../caller.ts'

/** After this time, tell the user that the server is still starting: the folder may contain much data. */
const PATIENCE_MS = 3_000

/** Throws if a server runs on the folder, or is about to. @internal */
export async function checkNoServer(folder: string): Promise<void> {
  const found = await findOwnServer(folder)
  if (found === undefined) return
  const hasPort = found.address === undefined || !isUnixSocket(found.address)
  const hint = hasPort || found.remote !== undefined ? '' : "; 'conclave server restart' gives it a port"
  throw serverRunsError(folder, `${describeServer(found)}${hint}`)
}

/**
 * Returns warnings about settings of the configuration that have no effect. Throws `UsageError` for settings that can never work. Call
 * this before you start or stop anything.
 *
 * @internal
 */
export async function checkSettings(folder: string, settings: StartSettings): Promise<readonly string[]> {
  const { config, host, port, log } = settings
  if (log !== undefined) checkLog(log)
  if (config === undefined) return []
  const { readServerOptions } = await import('@conclave/server')
  const { warnings } = await readServerOptions({ config, dataDir: folder, host, port })
  return warnings
}

function checkLog(log: string): void {
  try {
    closeSync(openSync(log, 'a'))
  } catch (error) {
    throw new UsageError(
      `cannot write the log ${log} (${codeOf(error)}): name another file with --log`,
      error,
    )
  }
}

/**
 * Starts a server on a folder, as a process that outlives this one. Resolves when the server listens. Rejects with the
 * server's own message if it ends before that. After an abort, rejects with the signal's reason once the process has
 * ended.
 *
 * @internal
 */
export async function startServer(
  folder: string,
  settings: StartSettings,
  { signal, tell }: Caller,
): Promise<ServerAddress> {
  await makeServerFolder(folder)
  const timer = nodeClock.setTimer(PATIENCE_MS, () =>
    tell('The server still reads its data. Ctrl-C ends it.'),
  )
  let launched: Launched
  try {
    const { cwd, log } = settings
    launched = await launchServer(folder, { args: argumentsOf(settings), cwd, log, signal })
  } catch (error) {
    throw signal.aborted ? error : unusableFolder(folder, error)
  } finally {
    timer.cancel()
  }
  if (launched.address === undefined) throw await failure(folder, launched)
  saveSettings(folder, settings, launched.address)
  return launched.address
}

async function failure(
  folder: string,
  { exitCode, sentence }: Launched & { readonly address?: undefined },
): Promise<ConclaveError> {
  if (exitCode === LOCKED_EXIT_CODE) {
    const found = await findOwnServer(folder)
    if (found !== undefined) return serverRunsError(folder, describeServer(found))
    // The other server has just ended, or shares only the folder of the logs.
    return new ConclaveError(`the server cannot start: ${sentence}`, { code: 'SERVER_RUNS' })
  }
  if (exitCode === USAGE_EXIT_CODE) return new UsageError(`the server cannot start: ${sentence}`)
  return new EmbeddedServerError(`the server cannot start: ${sentence}`)
}

function serverRunsError(folder: string, which: string): ConclaveError {
  return new ConclaveError(`a server already runs on ${folder}: ${which}`, { code: 'SERVER_RUNS' })
}
