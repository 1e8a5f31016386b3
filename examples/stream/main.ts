// Counts the lines of a stream with four partitions: the files `0.log` to `3.log` in a folder, to which other programs append.
// Start `node main.js FOLDER` several times. Each file has one reader. The count and the position change in one transaction, so
// each line counts once, although processes come and go.

import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { joinCluster, type PartitionContext } from 'conclave'
import { connect } from '../servers.ts'

const [folder = '.'] = process.argv.slice(2)
const node = await joinCluster({
  connect,
  closeOnSignal: true,
  partitions: { count: 4, run: countLines },
})
console.log(`${node.id} has joined`)

interface State {
  /** Where the next line begins in the file. */
  readonly offset: number
  readonly lines: number
}

async function countLines(partition: number, { signal, zk, lease }: PartitionContext): Promise<void> {
  const path = `/line-counts/${partition}`
  await zk.ensurePath(path)
  const { data } = await zk.getData(path)
  let state: State = data === null ? { offset: 0, lines: 0 } : (JSON.parse(String(data)) as State)
  await using file = await open(join(folder, `${partition}.log`))
  while (!signal.aborted) {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(65_536), position: state.offset })
    const text = buffer.toString('latin1', 0, bytesRead)
    const lines = text.split('\n').length - 1
    if (lines === 0) {
      await setTimeout(100)
      continue
    }
    state = { offset: state.offset + text.lastIndexOf('\n') + 1, lines: state.lines + lines }
    // Only the owner of the partition can do this. If this process was paused for too long, it changes nothing.
    await zk.multi([lease.check, { op: 'setData', path, data: JSON.stringify(state) }])
    console.log(`partition ${partition}: ${state.lines} lines`)
  }
}
