import { hostname } from 'node:os'
import { isLoopback, sleep } from '@conclave/core'
import { LinkError } from '../../base/link/link.ts'
import type { Chunks } from '../../storage/values/stored-values.ts'
import {
  chunksOf,
  splitName,
  storeKeyOf,
  ValueStorageError,
  type ValueFiles,
} from '../../storage/values/value-files.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { isQueuedOwner } from '../../storage/values/queued-owner.ts'
import { ServerCopies } from '../../storage/values/server-copies.ts'
import { ValueClient, type ValueSource } from '../../storage/values/value-client.ts'
import { listValues, ValueLink } from '../../storage/values/value-link.ts'
import { listNodes, type ValueNode } from '../../storage/values/value-nodes.ts'
import type { BackupReader } from './backup-reader.ts'
import type { BackupWriter } from './backup-writer.ts'
import type { Findings } from './gaps.ts'
import type { ObjectSaver } from './save-objects.ts'
import type { SavedCluster } from './saved-cluster.ts'

export interface ValueTransfer extends ValueSource {
  /** The values of this host, which need no running node. */
  readonly local: ValueFiles | undefined
  readonly signal: AbortSignal | undefined
}

/** A node that has just died stays in the list for some time, and a busy one may answer too late. */
const ROUNDS = 3
const ROUND_MS = 1_000

export interface SavedValues extends Omit<Findings, 'damage'> {
  /** The hosts that have not answered, and may have a value that the backup needs. */
  readonly missingHosts: readonly string[]
}

/** Saves all large values of this host and of the running nodes. The store keeps unused values for long, so it gives only the needed ones. */
export async function saveValues(
  transfer: ValueTransfer,
  writer: BackupWriter,
  { values: { references }, isUnderstood }: SavedCluster,
  objects: ObjectSaver | undefined,
): Promise<SavedValues> {
  const { zk, layout, local, valueStore, signal } = transfer
  const [saved, external] = [writer.values, new Set<string>()]
  const absent = (): string[] =>
    [...references.keys()].filter(name => !saved.has(name) && !external.has(name))
  const isWhole = (): boolean => isUnderstood && absent().length === 0
  const save: Save = async (names, files) => {
    for (const name of names) {
      signal?.throwIfAborted()
      if (saved.has(name)) continue
      const { jobId, hash } = splitName(name)
      try {
        await writer.addValue(name, hash, files.chunks(jobId, hash))
      } catch (error) {
        // A sweep that began before the backup has removed the value.
        if (!(error instanceof ValueStorageError)) throw error
      }
    }
  }
  const localNames = (await local?.names()) ?? []
  if (local !== undefined) await save(localNames, local)
  // Another host can save a cluster that has never used its store.
  const hasUsedStore = (await untilAnswered(zk, () => zk.exists(layout.storedValues), signal)) !== null
  const isWanted = (name: string): boolean => !saved.has(name) && (!isUnderstood || references.has(name))
  if (objects !== undefined && hasUsedStore && !isWhole()) await objects.saveValues(writer, isWanted)
  for (const name of absent()) {
    const { jobId, hash } = splitName(name)
    // A value without places is in the cluster's store, or in a `valueStore`.
    const isImplied = !hasUsedStore && references.get(name)!.places.length === 0
    if (isImplied || (await valueStore?.get(storeKeyOf(jobId, hash))) !== undefined) external.add(name)
  }
  const [seen, covered, asked] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const missingHosts = (): string[] => (isWhole() ? [] : [...seen].filter(host => !covered.has(host)))
  for (let round = 0; round === 0 || (round < ROUNDS && missingHosts().length > 0); round++) {
    if (round > 0) await sleep(zk.platform.clock, ROUND_MS, signal)
    for (const node of await untilAnswered(zk, () => listNodes(zk, layout), signal)) {
      if (asked.has(node.membership)) continue
      const answer = await saveFromNode(transfer, node, absent(), save)
      if (answer !== 'silent') asked.add(node.membership)
      // An empty folder may be the wrong one.
      const isLocal = isOnThisHost(node) && (answer === 'too old' || localNames.length > 0)
      seen.add(node.place.host)
      if (answer === 'saved' || (answer === 'too old' && isUnderstood) || isLocal)
        covered.add(node.place.host)
    }
  }
  // The only host of such a value may be gone.
  const copies = new ServerCopies(transfer)
  for (const { owner, hash } of await copies.list()) {
    const name = `${owner}.${hash}`
    const value = saved.has(name) ? undefined : await copies.read(owner, { hash }, signal)
    if (value !== undefined) await save([name], { chunks: () => chunksOf(value) })
  }
  return {
    missingHosts: missingHosts(),
    lostValues: absent(),
    externalValues: [...external].filter(name => !saved.has(name)).length,
  }
}

type Save = (
  names: readonly string[],
  files: { chunks(owner: string, hash: string): ReturnType<Chunks> },
) => Promise<void>

/** A node also gives values that it does not list: those of its `valueStore`, and all if it cannot list any. */
async function saveFromNode(
  { zk, network }: ValueTransfer,
  { place }: ValueNode,
  needed: readonly string[],
  save: Save,
): Promise<'saved' | 'too old' | 'silent'> {
  try {
    await using link = new ValueLink(await network.open(), zk.platform.clock, place)
    await link.opened
    const names = await listValues(link)
    await save([...new Set([...(names ?? []), ...needed])], {
      chunks: (owner, hash) => readValue(link, owner, hash),
    })
    return names === undefined ? 'too old' : 'saved'
  } catch (error) {
    if (error instanceof LinkError) return 'silent'
    throw error
  }
}

function isOnThisHost({ place, names }: ValueNode): boolean {
  return isLoopback(place.host) || names.includes(hostname())
}

async function* readValue(link: ValueLink, jobId: string, hash: string): AsyncGenerator<Uint8Array> {
  for (let offset = 0; ;) {
    const { reply, lines } = await link.request({ type: 'read', jobId, hash, offset })
    if (reply.type === 'failed') throw new LinkError(reply.reason)
    // A node calls a damaged value missing.
    const chunk = Buffer.from(lines[0] ?? '', 'base64')
    if (chunk.length === 0) return
    offset += chunk.length
    yield chunk
  }
}

/** Gives each value to two hosts. Returns how many values no node has taken: they are on this host. */
export async function restoreValues(
  transfer: ValueTransfer & { readonly local: ValueFiles },
  backup: BackupReader,
): Promise<number> {
  const { zk, local, signal } = transfer
  // Nodes read a value from their disks if their store lacks it.
  const client = new ValueClient({ ...transfer, valueStore: undefined })
  let localValues = 0
  for (const [name, extents] of backup.values) {
    const { jobId } = splitName(name)
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      for (const extent of extents) yield await backup.read(extent)
    }
    const reference = await untilAnswered(zk, () => client.replicate(jobId, chunks, signal), signal)
    const key = reference ?? (await local.write(jobId, chunks()))
    if (reference === undefined) localValues++
    if ((reference?.places.length ?? 1) === 1 && isQueuedOwner(jobId))
      await client.serverCopies.keep(jobId, key, chunks(), { signal })
  }
  return localValues
}
