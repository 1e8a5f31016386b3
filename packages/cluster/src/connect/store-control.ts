import { codeOf, isCount, orAborted, UsageError } from '@conclave/core'
import { DEFAULT_STORE_HOLD_MS } from '@conclave/protocol'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { ensureWholeCluster } from '../base/znodes/access.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import type { StoreSource } from '../storage/values/store-source.ts'
import { ValueClient, type ValueSource } from '../storage/values/value-client.ts'
import { ANSWER_MS, type SettingChange } from '../storage/store/cluster-store.ts'
import type { OpenS3 } from '../storage/store/object-store.ts'
import { settingAt, settingOfCopy } from '../storage/store/setting-changes.ts'
import { storeUnusable } from '../storage/store/store-errors.ts'
import { holdStore } from '../storage/store/store-hold.ts'
import { readKeeping, writeKeeping, type StoreKeeping } from '../storage/store/store-keeping.ts'
import { NO_STORE, type StoreLocation, type StoreSetting } from '../storage/store/store-setting.ts'
import { checkedStoreUrl } from '../storage/store/store-url.ts'
import { storeInfoOf, type StoreInfo } from './store-info.ts'
import { isWholeStore } from './whole-store.ts'
import { commandOptions } from '../base/tasks/command-options.ts'

const MAX_HOLD_MS = 36_525 * 86_400_000

/** The options of a change of the store. */
export interface StoreChangeOptions {
  /** Gives up the objects that are not at the new place. Their tasks and values are lost. Default `false`. */
  readonly abandon?: boolean | undefined
  /** Ends the wait for the store and the nodes. Default none. */
  readonly signal?: AbortSignal | undefined
}

/** The cluster's store, which keeps long backlogs, old outcomes and large values outside ZooKeeper. */
export interface StoreControl {
  /** Reads the setting, and counts the objects. */
  get(options?: { readonly signal?: AbortSignal | undefined }): Promise<StoreInfo>
  /**
   * Gives the cluster a store: a folder that all nodes share, or `s3://bucket/prefix`. The leader copies the objects of the present
   * store there. Throws `UsageError`, and `STORE_UNUSABLE` if this process cannot write there, or if no running node finds it.
   *
   * @example await cluster.store.set('/mnt/shared/conclave')
   */
  set(url: string, options?: StoreChangeOptions): Promise<void>
  /** Lets the objects return to the servers and the nodes, as far as they fit. It does not wait for that. */
  off(options?: StoreChangeOptions): Promise<void>
  /**
   * Keeps the present objects, and those of the next hour, for a snapshot of the servers. Resolves to the end of the hold, in
   * milliseconds since the epoch. `forMs` defaults to 7 days, and 0 ends all holds. Throws `UsageError` without a store.
   */
  hold(options?: {
    readonly forMs?: number | undefined
    readonly signal?: AbortSignal | undefined
  }): Promise<number>
  /**
   * Sets how long the store keeps unused objects, so that a snapshot of the servers restores whole. They stay at least 30 seconds.
   * An absent option keeps its value. Resolves to both values. Throws `UsageError`.
   *
   * @example await cluster.store.keep({ forMs: 3 * 86_400_000 })
   */
  keep(options: {
    readonly forMs?: number | undefined
    readonly maxBytes?: number | undefined
    readonly signal?: AbortSignal | undefined
  }): Promise<StoreKeeping>
}

export function storeControlOf(source: StoreSource, openS3: OpenS3 | undefined): StoreControl {
  const { zk, layout, store, logger } = source
  const change = async (
    action: 'store.set' | 'store.off',
    details: { readonly url?: string },
    options: StoreChangeOptions,
    next: SettingChange,
  ): Promise<void> => {
    commandOptions(action, options)
    const { abandon = false, signal } = options
    if (typeof abandon !== 'boolean') throw new UsageError('abandon must be true or false')
    store.signal.throwIfAborted()
    await untilAnswered(zk, () => ensureWholeCluster(zk, layout), signal)
    let hasChanged = false
    const noted: SettingChange = async present => {
      const setting = await next(present)
      hasChanged ||= setting !== undefined
      return setting
    }
    await store.change(noted, signal, { ignoresDamage: abandon })
    if (hasChanged)
      await new AuditTrail(zk, layout, logger).record(action, layout.cluster, { ...details, abandon })
  }
  return {
    async get(options = {}) {
      commandOptions('store.get', options)
      return storeInfoOf(source, options.signal)
    },
    async set(text, options = {}) {
      const url = checkedStoreUrl(text, openS3)
      await change('store.set', { url }, options, async present => {
        const { abandon: abandons = false, signal } = options
        const isWhole = (moved: StoreSetting): Promise<boolean> =>
          isWholeStore(source, present!, moved, signal)
        const setting = await settingAt(store, url, present, { abandons, signal, isWhole }).catch(
          explain(url, signal),
        )
        if (setting !== undefined) await checkNodes(source, setting.place!, signal)
        return setting
      })
    },
    async hold(options = {}) {
      commandOptions('store.hold', options)
      const { forMs = DEFAULT_STORE_HOLD_MS, signal } = options
      if (typeof forMs !== 'number' || !(forMs >= 0 && forMs <= MAX_HOLD_MS))
        throw new UsageError('a hold must last between 0 and 100 years')
      if ((await store.read(signal))?.place === undefined)
        throw new UsageError(`cluster '${layout.cluster}' has no store`)
      const untilMs = await untilAnswered(zk, () => holdStore(source, forMs), signal)
      await new AuditTrail(zk, layout, logger).record('store.hold', layout.cluster, { forMs })
      return untilMs
    },
    async keep(options = {}) {
      commandOptions('store.keep', options)
      const { forMs, maxBytes, signal } = options
      if (forMs !== undefined && (typeof forMs !== 'number' || !(forMs >= 0 && forMs <= MAX_HOLD_MS)))
        throw new UsageError('unused objects must stay between 0 and 100 years')
      if (maxBytes !== undefined && !isCount(maxBytes))
        throw new UsageError('maxBytes must be a whole number of at least 0')
      const present = await untilAnswered(zk, () => readKeeping(source), signal)
      if ((forMs ?? maxBytes) === undefined) return present
      const keeping = { forMs: Math.ceil(forMs ?? present.forMs), maxBytes: maxBytes ?? present.maxBytes }
      await untilAnswered(zk, () => ensureWholeCluster(zk, layout), signal)
      await untilAnswered(zk, () => writeKeeping(source, keeping), signal)
      await new AuditTrail(zk, layout, logger).record('store.keep', layout.cluster, keeping)
      return keeping
    },
    off: (options = {}) =>
      change('store.off', {}, options, async present => {
        const { abandon, signal } = options
        if (present?.place === undefined || abandon === true) return NO_STORE
        if (!present.isCopied) return present.isClosing === true ? undefined : { ...present, isClosing: true }
        const own = await settingOfCopy(store, present, signal).catch(explain(present.place.url, signal))
        return { ...own, isClosing: true }
      }),
  }
}

/** A folder of the operator's own machine would leave the cluster without a leader. */
async function checkNodes(
  source: ValueSource,
  place: StoreLocation,
  signal: AbortSignal | undefined,
): Promise<void> {
  const client = new ValueClient(source)
  const ask = async (node: Parameters<ValueClient['findStore']>[0]): Promise<string | true | undefined> => {
    const reply = await client.findStore(node, place, { timeoutMs: ANSWER_MS, objects: [] })
    if (reply === undefined) return undefined
    const reason = reply.type === 'noStore' ? reply.reason : Object.values(reply.failures)[0]
    return reason === undefined || `${node.nodeId}: ${reason}`
  }
  const nodes = await orAborted(client.nodes(), signal)
  const answers = await orAborted(Promise.all(nodes.map(node => ask(node.place))), signal)
  const refusal = answers.find(answer => typeof answer === 'string')
  if (refusal !== undefined && !answers.includes(true))
    throw storeUnusable(place.url, `no node finds it (${refusal})`)
}

function explain(url: string, signal: AbortSignal | undefined): (error: unknown) => never {
  return error => {
    const isClear = error instanceof UsageError || signal?.aborted === true || codeOf(error) === 'CLOSED'
    throw isClear ? error : storeUnusable(url, error)
  }
}
