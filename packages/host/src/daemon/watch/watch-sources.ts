// Nobody knows which files a program in any language loads, so this follows all source files of its folder. It polls, because
// a watch would stay with a folder that a deployment has replaced.

import { readdir, stat } from 'node:fs/promises'
import { join, relative, resolve, sep } from 'node:path'
import type { Agent } from '@conclave/cluster'
import { movePath, nodeClock, realPathOf, sleep } from '@conclave/core'
import type { DaemonContext } from '../events.ts'

/** No data formats: a program that writes such a file would restart itself for ever. */
const SOURCE = /\.([cm]?[jt]sx?|py|rb|php|pl|lua|sh|go|rs|java|jar|kt|cs|exs?)$|^package\.json$/
const IGNORED = /^(\..*|node_modules|__pycache__|venv|vendor)$/
const MIN_PAUSE_MS = 250
/** In a large folder, the search takes a tenth of the time. */
const PAUSE_FACTOR = 9
const TRIAL_MS = 500

export interface Sources {
  readonly version: string
  readonly readVersion: () => Promise<string>
}

/** The source files at or below the `watched` paths, those that the command names, and the program itself. `ignored` has paths and glob patterns. */
export async function sourcesOf(
  command: readonly string[],
  folder: string,
  watched: readonly string[] = ['.'],
  ignored: readonly string[] = [],
): Promise<Sources> {
  const isIgnored = await matcherOf(ignored, folder)
  const named = command
    .filter((word, index) => (index === 0 && word.includes('/')) || SOURCE.test(word))
    .map(word => resolve(folder, word))
  const readVersion = async (): Promise<string> => {
    const below = await Promise.all(watched.map(path => sourcesBelow(resolve(folder, path), isIgnored)))
    const paths = [...named, ...below.flat()].filter(path => !isIgnored(path)).sort()
    const describe = (path: string): Promise<string> =>
      stat(path).then(
        ({ ino, size, mtimeMs }) => [path, ino, size, mtimeMs].join(),
        () => '',
      )
    return (await Promise.all(paths.map(describe))).join('\n')
  }
  return { version: await readVersion(), readVersion }
}

/** A pattern starts at the folder, and also covers everything below what it matches. */
async function matcherOf(patterns: readonly string[], folder: string): Promise<(path: string) => boolean> {
  if (patterns.length === 0) return () => false
  const { default: picomatch } = await import('picomatch')
  const relativeOf = (path: string): string =>
    relative(folder, resolve(folder, path)).replaceAll(sep, '/') || '.'
  // The folder itself may be named through a link, or by its real path.
  const globs = patterns.map(pattern => relativeOf(movePath(pattern, realPathOf(folder), folder)))
  const matches = picomatch(
    globs.flatMap(glob => (glob === '.' ? '**' : [glob, `${glob}/**`])),
    { dot: true },
  )
  return path => matches(relativeOf(path))
}

async function sourcesBelow(folder: string, isIgnored: (path: string) => boolean): Promise<string[]> {
  if (isIgnored(folder)) return []
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => undefined)
  // A watched path may be a file.
  if (entries === undefined) return [folder]
  const found = entries
    .filter(({ name }) => !IGNORED.test(name))
    .map(async entry => {
      const path = join(folder, entry.name)
      return entry.isDirectory() ? sourcesBelow(path, isIgnored) : SOURCE.test(entry.name) ? [path] : []
    })
  return (await Promise.all(found)).flat()
}

/** Restarts the copies after each change, until `signal` aborts. */
export async function watchSources(
  agent: Pick<Agent, 'restart'>,
  { version, readVersion }: Sources,
  { emit, signal }: DaemonContext,
): Promise<void> {
  let previous = version
  while (!signal.aborted) {
    const startMs = nodeClock.nowMs()
    const present = await readVersion()
    const pauseMs = Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (nodeClock.nowMs() - startMs))
    // An editor or a compiler writes several files for one change.
    if (present !== version && present === previous) {
      version = present
      emit({ type: 'codeChanged', kind: 'program' })
      await agent.restart({ trialMs: TRIAL_MS, signal }).catch((error: unknown) => {
        if (!signal.aborted) emit({ type: 'codeRejected', kind: 'program', error })
      })
    }
    previous = present
    await sleep(nodeClock, pauseMs, signal).catch(() => {})
  }
}
