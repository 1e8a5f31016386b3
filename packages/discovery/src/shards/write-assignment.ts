import type { ZooKeeper } from '@conclave/client'
import { orAborted, type Timer } from '@conclave/core'
import type { Writer } from '@conclave/recipes'
import { AssignmentMachine } from './assignment-machine.ts'
import { ShardMapReader } from './shard-map.ts'
import type { ShardPaths } from './shard-records.ts'

/** Executes an `AssignmentMachine` for as long as this member is the writer. */
export async function writeAssignments(
  zk: ZooKeeper,
  paths: ShardPaths,
  count: number,
  { signal, write }: Writer,
): Promise<void> {
  const { clock } = zk.platform
  const machine = new AssignmentMachine(count)
  const reader = new ShardMapReader(zk, paths)
  let timer: Timer | undefined
  try {
    for await (const { count: stored, owners, members } of reader.follow(signal)) {
      timer?.cancel()
      if (stored !== count) continue
      for (const effect of machine.step({ owners, members, nowMs: clock.nowMs() }))
        await orAborted(write(owners, effect.owners), signal)
      if (machine.wakeAtMs !== undefined)
        timer = clock.setTimer(Math.max(0, machine.wakeAtMs - clock.nowMs()), () => reader.repeat())
    }
  } finally {
    timer?.cancel()
  }
}
