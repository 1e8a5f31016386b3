import { ConclaveError, isRecord } from '@conclave/core'
import { CHANGED } from '../store/damage.ts'
import { decodeRecord, encodeRecord } from '../store/record-format.ts'

/** The objects of one cluster are in `<url>/<id>`. So clusters can share a URL. */
export interface StorePlace {
  readonly url: string
  readonly id: string
  /** The place is in the data folder of the embedded server, and moves with that folder. */
  readonly isDefault?: boolean | undefined
}

/** The content of `layout.store`. */
export interface StoreSetting {
  /** Absent once the operator has turned the store off. */
  readonly place?: StorePlace | undefined
  /** The leader copies the objects of these places to `place`. Nobody writes or deletes there, because another cluster may own them. */
  readonly earlier: readonly StorePlace[]
  /** The objects return, and nothing moves there any more. */
  readonly isClosing?: boolean | undefined
  /** `birthOf` the cluster that owns `place`. */
  readonly birth?: string | undefined
  /** The default store of that cluster. A copy of an embedded server's folder has the same birth, but another home. */
  readonly home?: string | undefined
}

/** A setting as it was read. */
export interface PresentSetting extends StoreSetting {
  readonly version: number
  /** The setting has come with a copy of another cluster, which may still use `place`. */
  readonly isCopied: boolean
}

export const NO_STORE: StoreSetting = { earlier: [] }

export function encodeSetting({ place, earlier, isClosing, birth, home }: StoreSetting): Buffer {
  return encodeRecord({ place, earlier, isClosing, birth, home })
}

/** Throws `STORE_UNUSABLE` if the record is damaged, and `NewerFormatError`. */
export function decodeSetting(data: Uint8Array | null, path: string): StoreSetting {
  const record = decodeRecord(data, path)
  if (isSetting(record)) return record
  throw new ConclaveError(`the setting of the store in ${path} ${CHANGED}`, { code: 'STORE_UNUSABLE' })
}

/** The places that may have objects, in the order in which readers ask them. */
export function placesOf({ place, earlier }: StoreSetting): readonly StorePlace[] {
  return place === undefined ? [] : [place, ...earlier]
}

function isSetting(value: unknown): value is StoreSetting {
  if (!isRecord(value)) return false
  const { place, earlier } = value
  return (place === undefined || isPlace(place)) && Array.isArray(earlier) && earlier.every(isPlace)
}

function isPlace(value: unknown): value is StorePlace {
  if (!isRecord(value)) return false
  const { url, id } = value
  return typeof url === 'string' && typeof id === 'string' && /^[\w-]+$/.test(id)
}
