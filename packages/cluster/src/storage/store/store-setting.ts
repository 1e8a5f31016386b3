import { ConclaveError, isCount, isRecord } from '@conclave/core'
import { CHANGED } from '../../base/znodes/damage.ts'
import { decodeRecord, encodeRecord } from '../../base/znodes/record-format.ts'
import { isClaims, type StoreClaims } from './claims.ts'

/** A "place": the folder or prefix `<url>/<id>`, which has the objects of one cluster. So clusters can share a URL. */
export interface StoreLocation {
  readonly url: string
  readonly id: string
  /** The place is in the data folder of the embedded server, and moves with that folder. */
  readonly isDefault?: boolean | undefined
}

/** A place that the cluster has given up: see `retired-places.ts`. */
export interface RetiredLocation {
  readonly place: StoreLocation
  readonly claims: StoreClaims
  readonly sinceMs: number
  readonly bytes: number
  readonly heldUntilMs: number
}

/** The content of `layout.store`. */
export interface StoreSetting {
  /** Absent once the operator has turned the store off. */
  readonly place?: StoreLocation | undefined
  /** The leader copies the objects of these places to `place`. It changes no object there, because another cluster may own them. */
  readonly earlier: readonly StoreLocation[]
  /** Earlier folders that the host of `store set` could not see. If the leader cannot either, somebody has moved them. */
  readonly unseen?: readonly StoreLocation[] | undefined
  /** The places from which the leader last copied the objects. They are kept only to inform the operator. */
  readonly copiedFrom?: readonly StoreLocation[] | undefined
  /** The places that the cluster has given up. An update that omits this field leaves the list unchanged. */
  readonly retired?: readonly RetiredLocation[] | undefined
  /** Set by `store off`. The cluster takes its objects back, and writes no new objects to the store. */
  readonly isClosing?: boolean | undefined
  /** The cluster has only left its default store, so the option `store` of a node still applies. */
  readonly awaitsUrl?: boolean | undefined
  /** Identifies the cluster that owns `place`. See `birthOf`. */
  readonly birth?: string | undefined
  /**
   * The default store of the cluster that wrote the setting. If the data have a new folder and the old data folder
   * still exists, they were copied and not moved.
   */
  readonly home?: string | undefined
}

/** A setting as it was read. */
export interface PresentSetting extends StoreSetting {
  readonly version: number
  /**
   * This cluster is a copy, and its original may still use `place`. Some copies go undetected here: only claims reveal
   * them.
   */
  readonly isCopied: boolean
}

export const NO_STORE: StoreSetting = { earlier: [] }

export function encodeSetting(setting: StoreSetting): Buffer {
  const { place, earlier, isClosing, awaitsUrl, birth, home, unseen, copiedFrom, retired } = setting
  return encodeRecord({ place, earlier, isClosing, awaitsUrl, birth, home, unseen, copiedFrom, retired })
}

/** Throws `STORE_UNUSABLE` if the record is damaged, and `NewerFormatError`. */
export function decodeSetting(data: Uint8Array | null, path: string): StoreSetting {
  const record = decodeRecord(data, path)
  if (isSetting(record)) return record
  throw new ConclaveError(`the setting of the store in ${path} ${CHANGED}`, { code: 'STORE_UNUSABLE' })
}

/** The places that may have objects, in the order in which readers ask them. */
export function placesOf({ place, earlier }: StoreSetting): readonly StoreLocation[] {
  return place === undefined ? [] : [place, ...earlier]
}

function isSetting(value: unknown): value is StoreSetting {
  if (!isRecord(value)) return false
  const { place, earlier, unseen = [], copiedFrom = [], retired = [] } = value
  const hasPlaces = [earlier, unseen, copiedFrom].every(list => Array.isArray(list) && list.every(isPlace))
  return (
    (place === undefined || isPlace(place)) && hasPlaces && Array.isArray(retired) && retired.every(isRetired)
  )
}

function isRetired(value: unknown): boolean {
  const { place, claims, sinceMs, bytes, heldUntilMs } = isRecord(value) ? value : {}
  return isPlace(place) && isClaims(claims) && [sinceMs, bytes, heldUntilMs].every(isCount)
}

function isPlace(value: unknown): value is StoreLocation {
  if (!isRecord(value)) return false
  const { url, id } = value
  return typeof url === 'string' && typeof id === 'string' && /^[\w-]+$/.test(id)
}
