import { NoAuthError, NoNodeError, type ZooKeeper } from '@conclave/client'
import type { FoundZnodes } from '../contract/znodes.ts'

const MAX_ZNODES = 250_000
const MAX_FOUND = 100

/** The maximum number of data reads in flight. */
const WINDOW = 64

export interface Search {
  readonly path: string
  readonly text: string
  /** Ends the search. */
  readonly signal: AbortSignal
}

/** Finds znodes whose path or data contain a text, ignoring case. Reads every znode below the path. */
export async function searchTree(
  zk: Pick<ZooKeeper, 'walk' | 'getData'>,
  { path: root, text, signal }: Search,
): Promise<FoundZnodes> {
  const wanted = text.toLowerCase()
  const found: { path: string; isInData: boolean }[] = []
  let isComplete = true
  let unread: string[] = []
  const readData = async (): Promise<void> => {
    const paths = unread
    unread = []
    const hits = await Promise.all(paths.map(path => hasData(zk, path, wanted, signal)))
    found.push(...paths.filter((_, i) => hits[i]).map(path => ({ path, isInData: true })))
  }
  const walk = zk.walk(root, {
    signal,
    maxZnodes: MAX_ZNODES,
    onLimit: () => (isComplete = false),
    onHidden: () => {},
  })
  let searched = 0
  for await (const { path, stat } of walk) {
    searched++
    if (path.toLowerCase().includes(wanted)) found.push({ path, isInData: false })
    else if (stat.dataLength >= wanted.length) unread.push(path)
    if (unread.length === WINDOW) await readData()
    if (found.length < MAX_FOUND) continue
    isComplete = false
    break
  }
  await readData()
  const sorted = found.toSorted((a, b) => (a.path < b.path ? -1 : 1))
  return { found: sorted.slice(0, MAX_FOUND), searched, isComplete }
}

async function hasData(
  zk: Pick<ZooKeeper, 'getData'>,
  path: string,
  wanted: string,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const { data } = await zk.getData(path, { signal })
    return data !== null && data.toString().toLowerCase().includes(wanted)
  } catch (error) {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return false
    throw error
  }
}
