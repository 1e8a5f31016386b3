import { BadVersionError, type ZooKeeper } from '@conclave/client'
import { isRecord, parseJson } from '@conclave/core'
import type { ServiceInstance } from './service-instance.ts'

/** Providers read the list after each change, so it only has to cover a burst or a short disconnect. */
const MAX_DEPARTURES = 200

type Leaver = Pick<ServiceInstance, 'id' | 'registeredAtMs'>

interface Batch {
  readonly departures: string[]
  readonly written: Promise<void>
}

/** By client and service. Instances that leave together share their writes, instead of competing for one znode. */
const batches = new WeakMap<ZooKeeper, Map<string, Batch>>()

/** Names one registration. A later registration with the same id has another name. */
export function departureOf({ id, registeredAtMs }: Leaver): string {
  return `${id}@${registeredAtMs}`
}

/** Reads the data of a service's znode. Returns `undefined` for the data of other programs. */
export function decodeDepartures(data: Uint8Array | null): readonly unknown[] | undefined {
  if (data === null || data.length === 0) return []
  const record = parseJson(data)
  return isRecord(record) && Array.isArray(record['left']) ? record['left'] : undefined
}

/**
 * Tells providers that an instance leaves on purpose, because a deletion looks like the end of a session. Never
 * rejects: the instance must leave even if it may not write the znode of its service.
 */
export function announceDeparture(zk: ZooKeeper, servicePath: string, instance: Leaver): Promise<void> {
  const open = batches.get(zk) ?? new Map<string, Batch>()
  batches.set(zk, open)
  let batch = open.get(servicePath)
  if (batch === undefined) {
    const departures = [departureOf(instance)]
    batch = { departures, written: drain(zk, servicePath, departures, () => open.delete(servicePath)) }
    open.set(servicePath, batch)
  } else batch.departures.push(departureOf(instance))
  return batch.written
}

async function drain(zk: ZooKeeper, path: string, departures: string[], onEnd: () => void): Promise<void> {
  while (departures.length > 0) {
    try {
      const { data, stat } = await zk.getData(path)
      const earlier = decodeDepartures(data)
      if (earlier === undefined) break
      const added = departures.slice(0, MAX_DEPARTURES)
      const left = [...earlier, ...added].slice(-MAX_DEPARTURES)
      await zk.setData(path, JSON.stringify({ left }), { expectedVersion: stat.version })
      departures.splice(0, added.length)
    } catch (error) {
      if (!(error instanceof BadVersionError)) break
    }
  }
  onEnd()
}
