import type { ZooKeeper } from '@conclave/client'
import { checkOptions } from '@conclave/core'
import { limitedCall, limitsOf, type WaitOptions } from '../wait.ts'
import { CONFIG_ROOT } from './config.ts'

/** A configuration in a list, without its value. */
export interface ListedConfig {
  /** Relative to `/config`, as `Config` takes it. */
  readonly name: string
  /** The zxid of the write that stored the value. */
  readonly version: bigint
  /** When the value was stored, by the server's clock, in milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** The result of `listConfigs`. */
export interface ConfigList {
  /** By name. */
  readonly configs: readonly ListedConfig[]
  /** `false` if `maxZnodes` has ended the search. */
  readonly isComplete: boolean
}

/** Lists the configurations below `/config` that this client may read. Reads `maxZnodes` znodes at most. Default: no limit. */
export async function listConfigs(
  zk: ZooKeeper,
  options: WaitOptions & { readonly maxZnodes?: number | undefined } = {},
): Promise<ConfigList> {
  checkOptions('listConfigs', options, { maxZnodes: true })
  return limitedCall(zk, 'listing the configurations', limitsOf(options), signal =>
    list(zk, options.maxZnodes, signal),
  )
}

async function list(zk: ZooKeeper, maxZnodes: number | undefined, signal: AbortSignal): Promise<ConfigList> {
  const configs: ListedConfig[] = []
  let isComplete = true
  const walk = zk.walk(CONFIG_ROOT, {
    maxZnodes,
    signal,
    onLimit: () => (isComplete = false),
    onHidden: () => {},
  })
  for await (const { path, stat } of walk) {
    // A znode without data is only the parent of others.
    if (path === CONFIG_ROOT || stat.dataLength === 0) continue
    configs.push({ name: path.slice(CONFIG_ROOT.length + 1), version: stat.mzxid, timeMs: stat.mtime })
  }
  configs.sort((a, b) => (a.name < b.name ? -1 : 1))
  return { configs, isComplete }
}
