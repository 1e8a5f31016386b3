// `up` reads files of a release before it has an agent. If a link such as `current` names a deleted or broken release at boot, the
// command moves to the last good release, so that the host still comes up.

import { existsSync } from 'node:fs'
import { isAbsolute, resolve } from 'node:path'
import { enterFolder, messageOf, movePath, realPathOf, UsageError, type WorkingFolder } from '@conclave/core'
import { warn } from '../terminal/output.ts'

/** Set if an agent with rollbacks has run another release behind this link. */
let lastGood: { readonly link: string; readonly folder: string } | undefined
let hasMoved = false

/** Call this before the arguments of `up` are parsed. Throws `UsageError` if systemd has found no working folder. */
export async function findLastGoodFolder(words: readonly string[]): Promise<void> {
  const link = process.env['PWD']
  if (link === undefined || !isAbsolute(link)) return
  const cwd = realPathOf('.')
  const isMissing = !existsSync(link)
  // systemd starts a unit in `/` if its working folder is missing, and a deleted folder has no real path. In any other
  // folder, `PWD` may be left over from a parent process.
  const isBehindLink = isMissing ? cwd === '/' || cwd === '.' : link !== cwd && realPathOf(link) === cwd
  if (!isBehindLink) return
  // An ecosystem file may ask for rollbacks itself.
  const mayRollBack = !words.includes('--') || asksForRollback(words.slice(0, words.indexOf('--')))
  const folder = mayRollBack ? (await import('@conclave/supervisor')).lastGoodFolderOf(link) : undefined
  if (folder !== undefined && folder !== realPathOf(link)) lastGood = { link, folder }
  if (!isMissing) return
  if (lastGood !== undefined) enter(`${link} leads to no folder`)
  else if (cwd === '/' && process.env['INVOCATION_ID'] !== undefined)
    throw new UsageError(`the unit's working folder ${link} does not exist`)
}

function asksForRollback(flags: readonly string[]): boolean {
  return flags.findLast(flag => /^--(no-)?rollback$/.test(flag)) !== '--no-rollback'
}

/** Moves to the last good release because of this error. Returns `false` if there is none, or the command is already there. */
export function fallBack(error: unknown): boolean {
  if (lastGood === undefined || hasMoved) return false
  enter(messageOf(error))
  return true
}

/** Calls `read` again in the last good release if it throws. */
export function orLastGood<Result>(read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    if (!fallBack(error)) throw error
    return read()
  }
}

function enter(reason: string): void {
  hasMoved = true
  enterFolder(lastGood!.folder, lastGood!.link)
  warn(`the agent starts the last good release, ${lastGood!.folder}, because ${reason}`)
}

/** See `RecipeSource.problem`. It quotes no error, because the error of a user's file may contain a secret. */
export function startProblem(): string | undefined {
  return hasMoved
    ? "the release on disk lacks a file, or has a broken one; the agent's log names it"
    : undefined
}

/** Returns the path from which the start must read this file. */
export function atStart(path: string): string {
  if (!hasMoved) return path
  const { link, folder } = lastGood!
  return movePath(movePath(path, realPathOf(link), folder), link, folder)
}

/** Returns the path from which each restart reads this file, even if the release on disk lacks it. */
export function locateForRestarts(folder: WorkingFolder, file: string): string {
  return hasMoved ? movePath(resolve(file), lastGood!.folder, lastGood!.link) : folder.locate(file)
}
