import { statfs } from 'node:fs/promises'
import type { Finding } from './finding.ts'

/** Each snapshot contains the whole tree, and the server keeps several. */
const MIN_FREE_BYTES = 2 ** 30

/** Checks the free space for the data of an embedded server. Other servers do not report their free space. */
export async function examineDisk(folder: string): Promise<readonly Finding[]> {
  const { bavail, bsize } = await statfs(folder)
  return spaceFindings(folder, bavail * bsize)
}

export function spaceFindings(where: string, freeBytes: number): readonly Finding[] {
  if (freeBytes >= MIN_FREE_BYTES) return []
  return [
    {
      check: 'disk',
      where,
      problem: `Its disk has only ${Math.floor(freeBytes / 2 ** 20)} MB left. The server refuses writes when the disk is full.`,
      advice: 'Free some space, or move the data to a larger disk.',
    },
  ]
}
