import { randomUUID } from 'node:crypto'
import { messageOf } from '@conclave/core'
import { within } from '../../base/znodes/within.ts'
import { listAll } from './checked-store.ts'
import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import type { ObjectStore } from './object-store.ts'
import type { StoreLocation } from './store-setting.ts'
import { isS3 } from './store-url.ts'

/** The folder for probes. No record names its objects. */
const PROBES = 'probes'
/** All nodes share this name, so a store that cannot delete keeps only one probe. */
const SHARED_PROBE = `${PROBES}/node`
const CONTENT = Buffer.from('probe\n')
/**
 * The name of each bucket's last failed probe. A retry reuses the name, so it cannot fill a bucket that refuses
 * deletes.
 */
const leftovers = new WeakMap<ObjectStore, string>()

/**
 * The options of `probeStore`. A place with an empty id stands for the URL of a store that the cluster does not have
 * yet.
 */
export interface Probe {
  readonly timeoutMs: number
  /** Further objects to read. */
  readonly objects: readonly string[]
}

/** The reasons, by what has failed: `read`, `list`, `write`, `delete`, or the name of an object. */
export type Failures = Readonly<Record<string, string>>

/** Sends each kind of request once. The meter counts none of them. */
export async function probeStore(
  store: ClusterStore,
  place: StoreLocation,
  { timeoutMs, objects }: Probe,
): Promise<Failures> {
  const failures: Record<string, string> = {}
  const attempt = (what: string, send: (limit: AbortSignal) => Promise<unknown>): Promise<unknown> =>
    within(store.clock, 'a request to the store', { timeoutMs, signal: store.signal }, async limit =>
      send(limit),
    ).catch((error: unknown) => (failures[what] = messageOf(error)))
  // Check the marker of a folder's place first, so that the probe writes nothing to an empty mount point.
  const target = () => (place.id === '' || isS3(place.url) ? store.at(place).unchecked : store.at(place))
  const written = attempt('write', limit => target().put(SHARED_PROBE, CONTENT, limit))
  await Promise.all([
    written,
    attempt('read', limit =>
      place.id === '' ? target().get(SHARED_PROBE, limit) : store.at(place).check(limit),
    ),
    attempt('list', limit => listAll(target(), PROBES, limit)),
    attempt('delete', limit => written.then(() => target().delete([SHARED_PROBE], limit))),
    ...objects.map(name => attempt(name, limit => store.at(place).get(name, limit))),
  ])
  return failures
}

/** Throws unless a bucket can write, read, list and delete. A folder needs no test: writing its marker is the test. */
export async function proveStore(
  store: ClusterStore,
  url: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (!isS3(url)) return
  const bucket = store.at({ url, id: '' }).unchecked
  const name = leftovers.get(bucket) ?? `${PROBES}/${randomUUID()}`
  leftovers.delete(bucket)
  const send = <T>(verb: string, request: (limit: AbortSignal) => Promise<T>): Promise<T> =>
    store.request(REQUEST_MS, signal, request).catch((error: unknown) => {
      leftovers.set(bucket, name)
      ;(signal ?? store.signal).throwIfAborted()
      throw new Error(`${messageOf(error)}, at the attempt to ${verb} an object`, { cause: error })
    })
  const read = (): Promise<Uint8Array | undefined> => send('read', limit => bucket.get(name, limit))
  await send('write', limit => bucket.put(name, CONTENT, limit))
  try {
    if (!CONTENT.equals((await read()) ?? Buffer.alloc(0)))
      throw new Error('it does not return what it was given')
    if (!(await send('list', limit => listAll(bucket, PROBES, limit))).includes(name))
      throw new Error('its list lacks a new object')
  } finally {
    await send('delete', limit => bucket.delete([name], limit))
  }
  if ((await read()) !== undefined) throw new Error('it keeps an object that it claims to have deleted')
}
