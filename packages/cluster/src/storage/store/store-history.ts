import type { TransactionOp, ZooKeeper } from '@conclave/client'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeRecord, encodeRecord } from '../../base/znodes/record-format.ts'
import { putOp, isWritten } from '../../base/znodes/requests.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { listAll } from './checked-store.ts'
import {
  claimsAmong,
  hasRival,
  isClaims,
  NO_CLAIMS,
  objectOfClaim,
  withConfirmed,
  withNextClaim,
  type StoreClaims,
} from './claims.ts'
import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { HISTORY } from './object-names.ts'
import { settingOfCopy } from './setting-changes.ts'
import type { PresentSetting } from './store-setting.ts'

const WRITER_BYTES = 12
/** Outdated claims are deleted together, once this many have gathered. */
const MAX_OLD_CLAIMS = 8

/** What the store and the servers say about the place of a setting. */
export interface Standing {
  /** `lost`: another history has claimed the place. `outdated`: the cluster has another setting by now. */
  readonly state: 'own' | 'lost' | 'outdated'
  readonly claims: StoreClaims
  /** The version of the znode with the claims, if it exists. */
  readonly version: number | undefined
  /** The objects in the folder `HISTORY`. */
  readonly names: readonly string[]
}

/** Reads and writes the claims of `claims.ts`. Any process may do that. Each method throws the errors of the store. */
export class StoreHistory {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #store: ClusterStore
  #writer: string | undefined

  constructor({ zk, layout }: ClusterZnodes, store: ClusterStore) {
    this.#zk = zk
    this.#layout = layout
    this.#store = store
  }

  /** Checks for a rival, without writing a claim. */
  async look(setting: PresentSetting, signal: AbortSignal | undefined): Promise<Standing> {
    const store = this.#store
    const names = await store.request(REQUEST_MS, signal, limit =>
      listAll(store.at(setting.place!), HISTORY, limit),
    )
    const known = await untilAnswered(this.#zk, () => this.#read(), signal)
    // Read the setting again: after a change, the claims on the servers describe the next place.
    if (!isSame(await store.read(signal), setting)) return { ...known, names, state: 'outdated' }
    const isLost = setting.isCopied || hasRival(known.claims, claimsAmong(names))
    return { ...known, names, state: isLost ? 'lost' : 'own' }
  }

  /** Writes a new claim. If the state is `own`, each earlier copy of the servers' data will find that it has lost the place. */
  async claim(setting: PresentSetting, signal: AbortSignal | undefined): Promise<Standing> {
    const store = this.#store
    const place = store.at(setting.place!)
    this.#writer ??= Buffer.from(this.#zk.platform.random.bytes(WRITER_BYTES)).toString('hex')
    const before = await this.#update(setting, known => withNextClaim(known, this.#writer!), signal)
    if (before.state !== 'own') return before
    const claim = before.claims.pending.at(-1)!
    await store.request(REQUEST_MS, signal, limit => place.put(objectOfClaim(claim), Buffer.alloc(0), limit))
    const after = await this.#update(setting, known => withConfirmed(known, claim), signal)
    // Keep the previously confirmed claim, because a concurrent list may miss the new claim.
    const old = claimsAmong(after.names).filter(({ number }) => number < before.claims.confirmed)
    if (after.state === 'own' && old.length >= MAX_OLD_CLAIMS)
      await store
        .request(REQUEST_MS, signal, limit => place.delete(old.map(objectOfClaim), limit))
        .catch(() => {})
    return after
  }

  /** Gives a cluster that has lost its place a new place. The leader copies the objects there. */
  leave(setting: PresentSetting, signal: AbortSignal | undefined): Promise<void> {
    return this.#store.change(
      present => (isSame(present, setting) ? settingOfCopy(this.#store, setting, signal) : undefined),
      signal,
    )
  }

  async #update(
    setting: PresentSetting,
    next: (known: StoreClaims) => StoreClaims,
    signal: AbortSignal | undefined,
  ): Promise<Standing> {
    const path = this.#layout.storeClaims
    for (;;) {
      const standing = await this.look(setting, signal)
      if (standing.state !== 'own') return standing
      const claims = next(standing.claims)
      const ops: TransactionOp[] = [
        { op: 'check', path: this.#layout.store, expectedVersion: setting.version },
        putOp(path, encodeRecord(claims), standing.version),
      ]
      if (await isWritten(untilAnswered(this.#zk, () => this.#zk.multi(ops), signal)))
        return { ...standing, claims }
    }
  }

  /** With a damaged record, each claim counts as a rival's. */
  async #read(): Promise<Pick<Standing, 'claims' | 'version'>> {
    const { root, storeClaims } = this.#layout
    const [, znode] =
      (await Promise.all([this.#zk.sync(root), this.#zk.getData(storeClaims)]).catch(ignoring('NO_NODE'))) ??
      []
    const record = znode && decodeRecord(znode.data, storeClaims)
    return { claims: isClaims(record) ? record : NO_CLAIMS, version: znode?.stat.version }
  }
}

/** Also compares the place, because the versions of a znode repeat after the restore of a snapshot. */
function isSame(present: PresentSetting | undefined, setting: PresentSetting): boolean {
  return present?.version === setting.version && present.place?.id === setting.place?.id
}
