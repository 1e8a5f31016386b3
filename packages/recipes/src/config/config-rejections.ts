// A watch that rejects the stored version keeps an ephemeral record, so that operators see that the version is not in use.
// The records are best effort: no failure here reaches the program.

import type { ZooKeeper } from '@conclave/client'
import { isRecord, parseJson, processName, uuid } from '@conclave/core'
import { baseName, childPath } from '@conclave/protocol'
import { ifReadable } from '../if-readable.ts'
import { PersistentNode } from '../persistent-node.ts'
import { recipePath } from '../recipe-path.ts'
import { encodeRecord } from '../record-format.ts'

const ROOT = '/config-rejections'
const MAX_LISTED = 20

/** The watches that have rejected one version. @internal */
export interface ConfigRejections {
  readonly count: number
  /** At most 20. `process` is `host:pid`. */
  readonly processes: { readonly process: string; readonly reason: string }[]
}

/** The record of one watch. @internal */
export class RejectionRecord {
  readonly #zk: ZooKeeper
  readonly #configPath: string
  #node: PersistentNode | undefined

  constructor(zk: ZooKeeper, configPath: string) {
    this.#zk = zk
    this.#configPath = configPath
  }

  /** Never rejects. */
  async publish(version: bigint, reason: string): Promise<void> {
    this.withdraw()
    try {
      const path = childPath(folderOf(this.#configPath), prefixOf(version) + uuid(this.#zk.platform.random))
      const data = encodeRecord({ process: processName(), reason })
      this.#node = new PersistentNode(this.#zk, path, { data })
      await this.#node.start()
    } catch {
      // A client that may only read still follows its configuration.
    }
  }

  /** Does nothing without a record. */
  withdraw(): void {
    this.#node?.close().catch(() => {})
    this.#node = undefined
  }
}

/** Returns `undefined` if no running watch has rejected this version. @internal */
export async function readRejections(
  zk: ZooKeeper,
  configPath: string,
  version: bigint,
): Promise<ConfigRejections | undefined> {
  const folder = folderOf(configPath)
  const names = (await childrenOf(zk, folder)).filter(name => name.startsWith(prefixOf(version)))
  if (names.length === 0) return undefined
  const reads = names
    .sort()
    .slice(0, MAX_LISTED)
    .map(name => ifReadable(zk.getData(childPath(folder, name))))
  const processes = (await Promise.all(reads)).flatMap(read => {
    const record = parseJson(read?.data ?? null)
    const { process, reason } = isRecord(record) ? record : {}
    return typeof process === 'string' && typeof reason === 'string' ? { process, reason } : []
  })
  return { count: names.length, processes: processes.sort((a, b) => a.process.localeCompare(b.process)) }
}

/** Adds the rejections to a list of configurations. Takes one read if there are none. @internal */
export async function withRejections<Listed extends { readonly name: string; readonly version: bigint }>(
  zk: ZooKeeper,
  configs: readonly Listed[],
): Promise<(Listed & { readonly rejections?: ConfigRejections | undefined })[]> {
  const folders = new Set(await childrenOf(zk, ROOT))
  return Promise.all(
    configs.map(async config => {
      const path = recipePath('configuration', config.name)
      if (!folders.has(baseName(folderOf(path)))) return config
      return { ...config, rejections: await readRejections(zk, path, config.version) }
    }),
  )
}

async function childrenOf(zk: ZooKeeper, path: string): Promise<readonly string[]> {
  return (await ifReadable(zk.getChildren(path)))?.children ?? []
}

function folderOf(configPath: string): string {
  return childPath(ROOT, encodeURIComponent(configPath.slice(1)))
}

function prefixOf(version: bigint): string {
  return `${version.toString(16)}-`
}
