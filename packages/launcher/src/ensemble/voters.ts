import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { forShell, UsageError } from '@conclave/core'
import { dataFilesIn, hasWrites } from './data-files.ts'
import { folderOfServer } from './folder.ts'
import { majorityOf } from './local-servers.ts'
import { findProcess } from './server-process.ts'
import type { EnsembleServer } from './zoo-cfg.ts'

/**
 * Lets the empty servers of a local ensemble vote if no server has data. With `db.autocreate=false`, an empty server
 * votes only if it starts with the file `initialize`. `scripts/run-server.sh` applies this rule to servers on several machines.
 *
 * Throws `UsageError` if a majority would run with the `starting` servers, but could elect no leader.
 *
 * @internal
 */
export function prepareVoters(
  folder: string,
  servers: readonly EnsembleServer[],
  starting: readonly EnsembleServer[],
): void {
  const all = servers.map(({ id }) => examine(folderOfServer(folder, id), id))
  const isNew = !all.some(({ files }) => hasWrites(files))
  for (const { data, marker, files, isRunning } of all) {
    if (files.length > 0 || isRunning) continue
    // A start without a vote leaves the epoch -1, with which Apache refuses `initialize`.
    for (const name of ['currentEpoch', 'acceptedEpoch'])
      rmSync(join(data, 'version-2', name), { force: true })
    mkdirSync(data, { recursive: true, mode: 0o700 })
    if (isNew) writeFileSync(marker, '')
  }
  const present = all.filter(({ id, isRunning }) => isRunning || starting.some(server => server.id === id))
  const mute = present.filter(({ files, marker }) => files.length === 0 && !existsSync(marker))
  const missing = majorityOf(all.length) - (present.length - mute.length)
  if (isNew || missing <= 0 || missing > mute.length) return
  const markers = mute.slice(0, missing).map(({ marker }) => forShell(marker))
  const remedy =
    present.length < all.length
      ? "start all servers with 'conclave ensemble up'"
      : `to go on with the remaining data, which may lack the last writes, end all servers and run: touch ${markers.join(' ')}`
  throw new UsageError(
    `too few servers can vote, because these have no data: ${mute.map(({ id }) => id).join(', ')}; ${remedy}`,
  )
}

interface ServerFolder {
  readonly id: number
  readonly data: string
  readonly marker: string
  /** The names of its logs and snapshots. */
  readonly files: readonly string[]
  readonly isRunning: boolean
}

function examine(folder: string, id: number): ServerFolder {
  const data = join(folder, 'data')
  const files = dataFilesIn(data)
  return { id, data, marker: join(data, 'initialize'), files, isRunning: findProcess(folder) !== undefined }
}
