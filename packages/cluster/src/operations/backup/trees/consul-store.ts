// Restores the key-value store of the package `registry`, whose `store-layout.ts` and `change.ts` define the format.
// Clients remember indexes from after the backup, for blocking queries and `cas`. So all restored indexes move above those.

import { isRecord, parseJson } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { ignoring } from '../../../base/znodes/ignoring.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { listPaths } from '../../../base/znodes/requests.ts'
import type { Trees, TreeSource } from './tree-znode.ts'

const FOLDERS = ['head', 'log', 'sessions']
const MEMBER = /^(.+\.consul)\/(?:head|log|sessions)\/[^/]+$/s
const WRITES_IN_FLIGHT = 32
const EPOCH_MS = Date.UTC(2025, 0, 1)
/** Restored indexes start at the time multiplied by this rate, which no store reaches. They stay below 2^53 for centuries. */
const INDEXES_PER_MS = 1_000

/** The first records of a restored log. They change no key, but raise the indexes of missing keys, and of the list of sessions. */
const OPENING = [
  { type: 'delete', key: '', isPrefix: true },
  { type: 'end', id: '', behavior: 'release', lockDelayMs: 0, keys: [] },
].map(change => `${JSON.stringify({ format: 1, ...change, drops: [] })}\n`)

export function isConsulLog(path: string, children: readonly string[]): boolean {
  return path.endsWith('.consul/log') && children.every(child => /\/\d+$/.test(child))
}

/** Returns the store whose record, marker or session this is. */
export function consulStoreOf(path: string, saved: Trees): string | undefined {
  const root = MEMBER.exec(path)?.[1]
  return root !== undefined && FOLDERS.every(name => saved.has(`${root}/${name}`)) ? root : undefined
}

/** Returns `head` for the marker, `log` for a record, and `sessions` for a session. */
export function folderOf(member: string): string {
  return baseName(parentPath(member))
}

/** `records` are the saved paths. Without a marker in `head`, no process uses the store, so the marker goes first and comes last. */
export async function restoreConsulStore(
  { zk, saved, dataOf, write, signal }: TreeSource,
  root: string,
  records: readonly string[],
  nowMs: number,
): Promise<void> {
  let floor = Math.floor(nowMs - EPOCH_MS) * INDEXES_PER_MS
  for (const folder of FOLDERS.map(name => `${root}/${name}`))
    for (let paths; (paths = await listPaths(zk, folder)).length > 0;) {
      if (baseName(folder) === 'head') floor = Math.max(floor, Number(baseName(paths[0]!)) + 1 || 0)
      await inParallel(
        paths,
        path => write({ op: 'delete', path }).catch(ignoring('NO_NODE')),
        WRITES_IN_FLIGHT,
      )
    }
  const create = (folder: string, name: number | string, data: Buffer | string | null): Promise<unknown> =>
    zk.create(`${root}/${folder}/${name}`, data, { acl: saved.get(`${root}/${folder}`)!.acl, signal })
  const indexes = records.map(path => Number(baseName(path))).sort((a, b) => a - b)
  // A saved index is below the floor, unless a clock is wrong.
  floor = Math.max(floor, indexes.at(-1) ?? 0)
  for (const [at, record] of OPENING.entries()) await create('log', floor + at, record)
  const shift = floor + OPENING.length - (indexes[0] ?? 0)
  const sessions = new Map<string, unknown>()
  const ended = new Set<unknown>()
  const restoreRecord = async (index: number): Promise<void> => {
    const data = await dataOf(`${root}/log/${index}`)
    const { fields, shifted } = shiftRecord(data, shift, floor)
    const { type, id, session } = fields
    if (type === 'open' && isRecord(session)) sessions.set(String(session['id']), session['ttlMs'])
    if (type === 'end') ended.add(id)
    await create('log', index + shift, shifted)
  }
  await inParallel(indexes, restoreRecord, WRITES_IN_FLIGHT)
  const open = [...sessions].filter(([id]) => !ended.has(id))
  await inParallel(open, ([id, ttlMs]) => create('sessions', id, JSON.stringify({ ttlMs })), WRITES_IN_FLIGHT)
  await create('head', (indexes.at(-1) ?? -1) + shift, null)
}

/** A record that cannot be read stays as it is, so that the store reports it. */
function shiftRecord(
  data: Buffer | null,
  shift: number,
  floor: number,
): { readonly fields: Record<string, unknown>; readonly shifted: Buffer | null } {
  const end = data?.indexOf('\n') ?? -1
  const fields = end === -1 ? undefined : parseJson(data!.subarray(0, end))
  if (!isRecord(fields) || !Array.isArray(fields['drops'])) return { fields: {}, shifted: data }
  const { drops, span } = fields as { drops: number[]; span?: number[] }
  // An index can be older than the oldest record. It must not name one of the opening records.
  const line = JSON.stringify({
    ...fields,
    drops: drops.map(index => index + shift).filter(index => index >= floor + OPENING.length),
    span: span?.map(index => Math.max(index + shift, floor + OPENING.length)),
  })
  return { fields, shifted: Buffer.concat([Buffer.from(line), data!.subarray(end)]) }
}
