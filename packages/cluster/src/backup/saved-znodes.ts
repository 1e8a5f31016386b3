import { NoNodeError } from '@conclave/client'
import { baseName, parentPath, type Stat } from '@conclave/protocol'
import type { Znodes } from '../queues/keep/record-reader.ts'
import type { BackupWriter } from './backup-writer.ts'

/** Shows the znodes that a backup has so far, as a restore would create them below `root`. */
export async function savedZnodes(writer: BackupWriter, root: string): Promise<Znodes> {
  const saved = await writer.znodes()
  const find = (path: string) => saved.get(path.slice(root.length + 1))
  const paths = Array.from(saved.keys(), path => `${root}/${path}`)
  return {
    exists: async path => find(path)?.stat ?? null,
    async getData(path) {
      const znode = find(path)
      if (znode === undefined) throw new NoNodeError({ operation: 'getData', path })
      return { data: await writer.read(znode), stat: znode.stat }
    },
    // A restore creates all folders, and deletes nothing in them.
    async getChildren(path) {
      const children = paths.filter(each => parentPath(each) === path).map(baseName)
      return { children, stat: { ...find(path)?.stat, pzxid: 0n, cversion: children.length } as Stat }
    },
  }
}
