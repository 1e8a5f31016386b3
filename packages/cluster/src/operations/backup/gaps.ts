// Says what a backup lacks.

import { ConclaveError } from '@conclave/core'
import { damageOf, MAX_LISTED, MISSING, tasksIn, type Damage, type Loss } from '../../base/znodes/damage.ts'
import { isQueuedOwner, taskIdOfOwner } from '../../storage/values/queued-owner.ts'
import { splitName } from '../../storage/values/value-files.ts'
import type { Gaps } from './backup-records.ts'

export interface Findings {
  /** Of znodes and objects. A path may come twice. */
  readonly damage: readonly Loss[]
  /** The names of the large values that the records need in vain. */
  readonly lostValues: readonly string[]
  readonly externalValues: number
}

export function gapsOf({ damage, lostValues, externalValues }: Findings): Gaps {
  const costly = damage.filter(({ isHarmless }) => isHarmless !== true)
  const records = [...new Map(costly.map(each => [each.path, each])).values()]
  const znodes = records.filter(({ path }) => path.startsWith('/')).length
  const parts = [
    counted(records.length - znodes, 'object', ' of the store'),
    counted(znodes, 'record'),
    counted(lostValues.length, 'large value'),
  ].flat()
  const tasks = counted(tasksIn(records), 'task').map(each => `, with at least ${each}`)
  return {
    ...(parts.length > 0 && { lacks: new Intl.ListFormat('en').format(parts) + tasks.join('') }),
    damage: [...records.map(damageOf), ...lostValues.map(lossOfValue)].slice(0, MAX_LISTED),
    externalValues,
  }
}

/** `lacks` must be present. */
export function backupIncomplete({ lacks, damage: [first] }: Gaps): ConclaveError {
  const message = `the backup would lack ${lacks} (${first!.path} ${first!.problem})`
  return new ConclaveError(message, { code: 'BACKUP_INCOMPLETE' })
}

function lossOfValue(name: string): Damage {
  const owner = splitName(name).jobId
  const taskId = taskIdOfOwner(owner)
  const ofQueue =
    taskId === undefined ? 'a large input or event of a task' : `a large value of task ${taskId}`
  const lost = isQueuedOwner(owner) ? ofQueue : `a large value of the job ${owner}`
  return { path: `values/${name}`, problem: `${MISSING}, damaged or out of reach`, lost }
}

function counted(count: number, noun: string, rest = ''): string[] {
  return count === 0 ? [] : [`${count} ${noun}${count === 1 ? '' : 's'}${rest}`]
}
