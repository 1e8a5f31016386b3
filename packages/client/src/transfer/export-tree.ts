import { checkOptions } from '@conclave/core'
import { sequenceOf, SHORT_LEASES_PATH } from '@conclave/protocol'
import type { Operations, RequestOptions } from '../operations.ts'
import { walk, type WalkedZnode } from '../helpers/walk.ts'
import { REQUEST_OPTIONS } from '../requests/option-names.ts'
import { NoNodeError } from '../server-errors.ts'
import { counterOf } from './sequence-counters.ts'
import { formatLine } from './znode-line.ts'

/** The options of `exportTree`. */
export interface ExportOptions extends RequestOptions {
  /** Whether parents keep the counters of their sequential children. Default `true`. */
  readonly counters?: boolean | undefined
}

interface Listed {
  readonly path: string
  readonly counter: number | undefined
}

/** The maximum number of znodes in flight. */
const WINDOW = 64

/** The jobs and queues of a cluster have no sequential znodes. Leaders take a deleted child there for a lost record. */
const CLUSTER_RECORDS = /\/conclave\/[^/]+\/(?:jobs|queues)(?:\/|$)/

/**
 * Exports a subtree as lines of JSON, parents first, for `importTree` on another server. It skips ephemeral znodes, because
 * they belong to a session, and the server's own znodes. Containers and znodes with a time to live become persistent,
 * because servers do not report these modes.
 */
export async function* exportTree(
  zk: Pick<Operations, 'getChildren' | 'getData' | 'getAcl'>,
  root: string,
  options: ExportOptions = {},
): AsyncGenerator<string> {
  checkOptions('exportTree', options, { ...REQUEST_OPTIONS, counters: true })
  const { signal, counters = true } = options
  // The reads begin only when they are awaited, so that none can reject unhandled.
  const window: Listed[] = []
  const lines = async (): Promise<string[]> => {
    const found = await Promise.all(window.splice(0).map(each => read(zk, root, each, { signal })))
    return found.filter(line => line !== undefined)
  }
  for await (const znode of walk(zk, root, { signal })) {
    const { path, stat } = znode
    if (stat.ephemeralOwner !== 0n || isReserved(path)) continue
    if (window.push({ path, counter: counters ? counterToState(znode) : undefined }) === WINDOW)
      yield* await lines()
  }
  yield* await lines()
}

/** Returns `undefined` if an import needs no counter. An import would take any name with ten final digits for a sequential one. */
function counterToState({ path, stat, children }: WalkedZnode): number | undefined {
  const counter = CLUSTER_RECORDS.test(path) ? children.length : counterOf(stat)
  return counter > children.length || children.some(name => sequenceOf(name) !== undefined)
    ? counter
    : undefined
}

function isReserved(path: string): boolean {
  return ['/zookeeper', SHORT_LEASES_PATH].some(root => path === root || path.startsWith(`${root}/`))
}

async function read(
  zk: Pick<Operations, 'getData' | 'getAcl'>,
  root: string,
  { path, counter }: Listed,
  { signal }: RequestOptions,
): Promise<string | undefined> {
  try {
    const [{ data }, { acl }] = await Promise.all([zk.getData(path, { signal }), zk.getAcl(path, { signal })])
    const below = root === '/' ? path : path.slice(root.length) || '/'
    return formatLine({ path: below, data, acl, counter })
  } catch (error) {
    if (error instanceof NoNodeError) return undefined
    throw error
  }
}
