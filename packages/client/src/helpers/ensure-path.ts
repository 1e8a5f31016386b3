import { parentPath } from '@conclave/protocol'
import { NodeExistsError, NoNodeError } from '../server-errors.ts'

/** The two operations that `ensurePath` needs. */
export interface Tree {
  exists(path: string): Promise<boolean>
  create(path: string): Promise<unknown>
}

/**
 * Creates a persistent znode and its missing ancestors. It checks for the znode first, because the znode usually
 * exists.
 */
export async function ensurePath(tree: Tree, path: string): Promise<void> {
  if (path === '/' || (await tree.exists(path))) return
  try {
    await tree.create(path)
  } catch (error) {
    if (error instanceof NodeExistsError) return
    if (!(error instanceof NoNodeError)) throw error
    await ensurePath(tree, parentPath(path))
    await ensurePath(tree, path)
  }
}
