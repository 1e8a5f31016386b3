import {
  CODE_VERSION,
  poolIdOf,
  type PoolIntroduction,
  type WorkerIntroduction,
} from '../../base/link/messages.ts'
import type { LinkedWorker } from '../dispatch-events.ts'

export type Standing = Pick<LinkedWorker, 'isSelf' | 'isReserve' | 'hasLapsed'>

/** Returns a node that has linked, with its pools. */
export function linkedNodeOf(
  nodeId: string,
  introduction: WorkerIntroduction,
  standing: Standing,
): LinkedWorker {
  const { runsQueues, queues, pools = [] } = introduction
  return {
    ...linkedWorkerOf(nodeId, introduction, standing),
    runsQueues,
    queues,
    pools: pools.map(pool => linkedPoolOf(nodeId, pool, standing)),
  }
}

export function linkedPoolOf(
  nodeId: string,
  introduction: PoolIntroduction,
  standing: Standing,
): LinkedWorker {
  const { name, queue, hasHandlers, helpsWith, isPaused } = introduction
  const worker = linkedWorkerOf(poolIdOf(nodeId, name), introduction, standing)
  return { ...worker, runsQueues: true, queues: [queue], hasHandlers, helpsWith, isPaused }
}

function linkedWorkerOf(
  workerId: string,
  introduction: WorkerIntroduction | PoolIntroduction,
  standing: Standing,
): LinkedWorker {
  const { incarnation, slots, tasks, withheldTasks, labels, reportsStarts } = introduction
  // Drop a version that would need escapes, because each recorded result contains it unescaped.
  const codeVersion = CODE_VERSION.exec(introduction.codeVersion ?? '')?.[0]
  const held = introduction.held.map(({ jobId, items }) => ({ backlogId: jobId, items }))
  return {
    workerId,
    incarnation,
    slots,
    tasks,
    withheldTasks,
    labels,
    codeVersion,
    reportsStarts,
    held,
    ...standing,
  }
}
