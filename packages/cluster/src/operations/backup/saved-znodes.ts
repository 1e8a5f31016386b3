import { NoNodeError } from '@conclave/client'
import { baseName, parentPath, type Stat } from '@conclave/protocol'
import type { Znodes } from '../../queues/leader/records/record-reader.ts'
import type { BackupFile } from './backup-records.ts'

/** Shows the znodes that a backup has so far, as a restore would create them below `root`. */
export function savedZnodes(file: BackupFile, root: string): Znodes {
  const find = (path: string) => file.znodes.get(path.slice(root.length + 1))
  const statOf = (path: string): Stat => {
    const { czxid = '0', ctime = 0, bytes = 0 } = find(path) ?? {}
    return { czxid: BigInt(czxid), mzxid: BigInt(czxid), ctime, mtime: ctime, dataLength: bytes } as Stat
  }
  const folders = new Map<string, string[]>()
  for (const relative of file.znodes.keys()) {
    const path = `${root}/${relative}`
    if (!folders.has(parentPath(path))) folders.set(parentPath(path), [])
    folders.get(parentPath(path))!.push(baseName(path))
  }
  return {
    exists: async path => (find(path) === undefined ? null : statOf(path)),
    async getData(path) {
      const znode = find(path)
      if (znode === undefined) throw new NoNodeError({ operation: 'getData', path })
      return { data: znode.isNull === true ? null : await file.read(znode), stat: statOf(path) }
    },
    // A restore creates all folders, and deletes nothing in them.
    async getChildren(path) {
      const children = [...(folders.get(path) ?? [])]
      const { length } = children
      return { children, stat: { ...statOf(path), pzxid: 0n, cversion: length, numChildren: length } }
    },
  }
}
