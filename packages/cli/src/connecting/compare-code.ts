import type { Cluster } from '@conclave/cluster'
import { messageOf } from '@conclave/core'
import { splitReference } from '@conclave/host/modules/load-export'
import { loadTaskModule } from '@conclave/host/modules/load-module'
import { moduleFileOf, taskNameOf } from '../input/task-modules.ts'
import { listNodes } from '../terminal/describe-code.ts'
import { say } from '../terminal/output.ts'
import { LiveNodes } from './live-nodes.ts'

/** A module may wait for something that only the hosts of the nodes can reach. */
const LOAD_MS = 10_000

/**
 * Warns if `task` names a file, as in `./tasks.js#countWords`, and nodes run other code. It compares the files one by one,
 * because a node may have further modules.
 */
export async function warnOfOtherCode(cluster: Cluster, task: string, signal: AbortSignal): Promise<void> {
  const file = moduleFileOf(task)
  if (file === undefined) return
  const { path } = splitReference(task)
  const patience = AbortSignal.timeout(LOAD_MS)
  const local = await loadTaskModule(file, AbortSignal.any([signal, patience])).catch((error: unknown) => {
    signal.throwIfAborted()
    const reason = patience.aborted ? 'it takes too long to load' : messageOf(error)
    say(`Warning: ${path} is not compared with the code of the nodes: ${reason}`)
  })
  if (local === undefined) return
  const module = splitReference(taskNameOf(task)).path
  await using live = await LiveNodes.observe(cluster, signal)
  const others = live.reports
    .filter(
      ({ nodeId, modules }) => modules?.includes(module) === true && !live.hasFiles(nodeId, local.fileHashes),
    )
    .map(({ nodeId }) => nodeId)
  if (others.length === 0) return
  const [run, them] = others.length === 1 ? ['runs', 'it'] : ['run', 'them']
  say(
    `Warning: ${listNodes(others)} ${run} other code than ${path} and its imports. ` +
      `A node keeps the code that it has started with: restart ${them} with these files.`,
  )
}
