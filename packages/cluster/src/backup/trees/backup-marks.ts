// A restore must know whether the servers have lived through its backup. An older copy of their disk has the same znodes, and its zxids
// may have caught up. So each backup leaves a random mark on the servers.

import { randomBytes } from 'node:crypto'
import type { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { CLUSTERS_PATH } from '../../znodes/layout.ts'

/** Servers that have forgotten a mark count as other servers, which is safe. A nearly full hub takes writes of this size. */
const MAX_MARKS = 200
const TIMEOUT_MS = 5_000

/** Resolves to the mark, also if the servers have not taken it. */
export async function leaveMark(zk: ZooKeeper): Promise<string> {
  const mark = randomBytes(6).toString('base64url')
  const waiting = new AbortController()
  const timer = zk.platform.clock.setTimer(TIMEOUT_MS, () => waiting.abort())
  const { signal } = waiting
  const append = async (): Promise<void> => {
    const { data, stat } = await zk.getData(CLUSTERS_PATH, { signal })
    const marks = [...marksIn(data), mark].slice(-MAX_MARKS)
    await zk
      .setData(CLUSTERS_PATH, marks.join(' '), { expectedVersion: stat.version, signal })
      .catch((error: unknown) => {
        if (codeOf(error) === 'BAD_VERSION') return append()
        throw error
      })
  }
  await append().catch(() => {})
  timer.cancel()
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
