import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '@conclave/testing'
import { joinCluster, ZooKeeper } from 'conclave'
import { EmbeddedServer } from 'conclave/server'
import { RELEASES } from '../../scripts/releases.mjs'
import { TASKS } from './data/writing.mjs'

/** Returns the folder names of this release and all later releases. */
export function recordedSince(version: string): string[] {
  const commits = Object.values<string>(RELEASES).slice(Object.keys(RELEASES).indexOf(version))
  return commits.map(commit => commit.slice(0, 7))
}

export const dataOf = (release: string) => fileURLToPath(new URL(`./${release}/data`, import.meta.url))

/** Serves a copy of the data folder that a release has written. */
export async function open(release) {
  const folder = temporaryFolder()
  cpSync(dataOf(release), folder.path, { recursive: true })
  const server = await EmbeddedServer.start({
    dataDir: join(folder.path, 'server'),
    port: 0,
    minSessionTimeoutMs: 2_000,
  })
  const connect = server.connectString
  const zk = await ZooKeeper.connect(connect)
  const valuesFolder = join(folder.path, 'values')
  return {
    zk,
    connect,
    folder: folder.path,
    join: (cluster, options) =>
      joinCluster({ connect, cluster, tasks: TASKS, slots: 1, valuesFolder, ...options }),
    async [Symbol.asyncDispose]() {
      await zk.close()
      await server.close()
      await folder.remove()
    },
  }
}
