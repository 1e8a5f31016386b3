// A hot reload runs a module again, and leaves the workers of its earlier run open. They go on with the old code.

import { withoutSecret } from '@conclave/client'
import { nodePlatform, warnOnce } from '@conclave/core'
import type { ResolvedConnection } from '../../connect/options.ts'
import { ANY_TASK } from '../../base/tasks/task-names.ts'

/** Plain data, because other copies of this module read it. */
interface OpenWork {
  readonly servers: unknown
  /** The cluster, the queue and the labels. */
  readonly scope: string
  readonly functions: ReadonlyMap<string, unknown>
}

interface Work {
  readonly connection: ResolvedConnection
  readonly queue: string
  readonly labels: readonly string[]
  readonly handlers: Pick<OpenWork, 'functions'>
}

/**
 * The list of open workers is global, because a reload may open a new connection, and load this package
 * again.
 */
const OPEN_WORK = Symbol.for('conclave.openWork')
const shared = globalThis as { [OPEN_WORK]?: WeakMap<object, Set<OpenWork>> }

/** Warns if an open worker of this process runs the same tasks with other functions. Call the result when this worker closes. */
export function noticeRepeatedWork({ connection, queue, labels, handlers }: Work): () => void {
  const { connect, storeFolder, layout, platform, logger } = connection
  const work: OpenWork = {
    // Each connection has its own object for an embedded server, whose store lies in its folder.
    servers: typeof connect === 'string' ? withoutSecret(connect) : (storeFolder ?? connect),
    scope: JSON.stringify([layout.cluster, queue, labels.toSorted()]),
    functions: handlers.functions,
  }
  // A simulated process has a network of its own.
  const owner = platform.network === nodePlatform.network ? globalThis : platform.network
  const lists = (shared[OPEN_WORK] ??= new WeakMap())
  const open = lists.get(owner) ?? new Set()
  if ([...open].some(earlier => competes(earlier, work)))
    warnOnce(
      `this process has a worker of the queue '${queue}' already, and both will run its tasks: after a hot reload, close the old worker before you call work again`,
      logger,
    )
  lists.set(owner, open.add(work))
  return () => void open.delete(work)
}

function competes(earlier: OpenWork, later: OpenWork): boolean {
  if (earlier.servers !== later.servers || earlier.scope !== later.scope) return false
  return [...earlier.functions.keys(), ...later.functions.keys()].some(name => {
    const [old, fresh] = [earlier, later].map(
      ({ functions }) => functions.get(name) ?? functions.get(ANY_TASK),
    )
    return old !== undefined && fresh !== undefined && old !== fresh
  })
}
