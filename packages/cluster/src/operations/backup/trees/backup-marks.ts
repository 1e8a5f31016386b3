// A restore must know whether it runs on the servers that the backup was taken from. Znodes and zxids cannot tell: an older copy of
// the disk has the same znodes, and its zxids may have caught up. So each backup leaves a random mark on the servers.

import { randomBytes } from 'node:crypto'
import type { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { CLUSTERS_PATH } from '../../../base/znodes/layout.ts'
import { within } from '../../../base/znodes/within.ts'

/** Keeps the write small enough for a nearly full hub. A restore of a backup whose mark is gone treats the servers as new, which is safe. */
const MAX_MARKS = 200
const TIMEOUT_MS = 5_000

/** Resolves to the mark, also if the servers have not taken it. */
export async function leaveMark(zk: ZooKeeper): Promise<string> {
  const mark = randomBytes(6).toString('base64url')
  const append = async (signal: AbortSignal): Promise<void> => {
    const { data, stat } = await zk.getData(CLUSTERS_PATH, { signal })
    const marks = [...marksIn(data), mark].slice(-MAX_MARKS)
    await zk
      .setData(CLUSTERS_PATH, marks.join(' '), { expectedVersion: stat.version, signal })
      .catch((error: unknown) => {
        if (codeOf(error) === 'BAD_VERSION') return append(signal)
        throw error
      })
  }
  await within(zk.platform.clock, 'the mark', { timeoutMs: TIMEOUT_MS }, append).catch(() => {})
  return mark
}

export async function hasMark(zk: ZooKeeper, mark: string | undefined): Promise<boolean> {
  const found = await zk.getData(CLUSTERS_PATH).catch((error: unknown) => {
    if (codeOf(error) !== 'NO_NODE' && codeOf(error) !== 'NO_AUTH') throw error
  })
  return mark !== undefined && marksIn(found?.data ?? null).includes(mark)
}

function marksIn(data: Buffer | null): readonly string[] {
  return data?.toString().split(' ').filter(Boolean) ?? []
}
