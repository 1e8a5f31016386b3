import { realpathSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { serverFile } from './embedded/folder.ts'
import { readServers } from './ensemble/folder.ts'
import { isLocal } from './ensemble/local-servers.ts'

/**
 * Returns the default store of the clusters on an embedded server. It is inside the data folder, so it is copied, moved and removed
 * with the data. An ensemble on other machines that has adopted the folder has no default.
 *
 * @internal
 */
export function defaultStoreOf(folder: string): string | undefined {
  try {
    if (!isLocal(readServers(folder) ?? [])) return undefined
  } catch {
    // The connection reports a folder that cannot be used.
  }
  return serverFile(realPathOf(folder), 'store')
}

/** Processes that name the folder through different links must agree. The folder need not exist yet. */
function realPathOf(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return dirname(path) === path ? path : join(realPathOf(dirname(path)), basename(path))
  }
}
