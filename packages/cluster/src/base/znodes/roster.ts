// A job, a schedule, the settings of the fleet and the folder of the queues leave no trace when they are gone. So the leader gives
// each an empty znode in the roster, and whoever removes one removes that entry first. An entry without its record shows a loss.

import { MultiError, type TransactionOp } from '@conclave/client'
import { baseName, parentPath, type Stat } from '@conclave/protocol'
import { LOST_SETTINGS, MISSING, type Damage } from './damage.ts'
import { deleteLeafOps, type Examined } from './deletion.ts'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from './layout.ts'

/** The records of which a cluster has at most one. */
export function singlesOf(layout: ClusterLayout): readonly string[] {
  return [layout.fleet, layout.queues.root]
}

/** Returns the paths of the records that have entries. */
export async function readRoster({ zk, layout }: ClusterZnodes): Promise<string[]> {
  const listed = await Promise.all(
    [layout.jobs, layout.schedules].map(async folder => {
      const listing = await zk.getChildren(layout.entryOf(folder)).catch(ignoring('NO_NODE'))
      return (listing?.children ?? []).map(name => `${folder}/${name}`)
    }),
  )
  const singles = singlesOf(layout)
  const entries = await Promise.all(singles.map(path => zk.exists(layout.entryOf(path))))
  return [...listed.flat().sort(), ...singles.filter((_, at) => entries[at] !== null)]
}

/** The entry goes first, so it is read last. */
export async function isLost({ zk, layout }: ClusterZnodes, path: string): Promise<boolean> {
  const [record, entry] = await Promise.all([zk.exists(path), zk.exists(layout.entryOf(path))])
  if (entry === null) return false
  // Any use of a queue creates their folder again.
  return record === null || (path === layout.queues.root && isConfirmed(entry) && record.czxid > entry.czxid)
}

/** An import creates znodes in any order. So the age of an entry counts only after a leader has written it twice. */
export function isConfirmed(entry: Stat): boolean {
  return entry.version > 0
}

export function lossOf(layout: ClusterLayout, path: string): Damage {
  if (path === layout.queues.root)
    return { path, problem: MISSING, lost: 'the tasks and settings that all queues had' }
  const name = baseName(path)
  const job = parentPath(path) === layout.jobs && `the job ${name}, with its inputs and results`
  const lost = job || (path === layout.fleet ? LOST_SETTINGS : `the schedule ${name}`)
  return { path, problem: MISSING, lost }
}

/** Call this before a job is deleted, once its record has the state `removing` or is unreadable. */
export async function removeEntry(
  { zk, layout }: ClusterZnodes,
  path: string,
  signal?: AbortSignal,
): Promise<void> {
  await zk.delete(layout.entryOf(path), { signal }).catch(ignoring('NO_NODE'))
}

/** Deletes a znode without children and its entry in one step, even if the leader is creating the entry. */
export async function deleteWithEntry({ zk, layout }: ClusterZnodes, leaf: Examined): Promise<void> {
  const entry = layout.entryOf(leaf.path)
  const deletion = deleteLeafOps(leaf)
  for (;;) {
    // A transaction can only prove that a znode is absent by creating it.
    const paths = [layout.roster, parentPath(entry), entry]
    const stats = await Promise.all(paths.map(each => zk.exists(each)))
    const absent = paths[stats.indexOf(null)]
    const ops: TransactionOp[] = absent === undefined ? [] : [{ op: 'create', path: absent }]
    try {
      await zk.multi([...deletion, ...ops, { op: 'delete', path: absent ?? entry }])
      return
    } catch (error) {
      if (!(error instanceof MultiError) || error.index < deletion.length) throw error
      if (error.code !== 'NODE_EXISTS' && error.code !== 'NO_NODE') throw error
    }
  }
}
