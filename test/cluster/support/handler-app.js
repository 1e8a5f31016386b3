// An application with one worker. Arguments: the connect string, a folder, and the options of `work` as JSON.
import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { connectCluster } from 'conclave'

const [connect, folder, options] = process.argv.slice(2)
const cluster = await connectCluster({ connect, sessionTimeoutMs: 4_000 })
const sleeper = new Int32Array(new SharedArrayBuffer(4))
const note = line => appendFileSync(join(folder, 'runs'), `${line}\n`)

const handlers = {
  who: (_, { workerId }) => workerId,
  /** Blocks the event loop until the file exists. */
  block(file, { attempt, workerId }) {
    note(`block ${attempt}`)
    while (!existsSync(join(folder, file))) Atomics.wait(sleeper, 0, 0, 20)
    return workerId
  },
  /** The first attempt with the input `true` kills the process, long before the leader would recall other tasks. */
  async trap(kills, { attempt }) {
    if (!kills || attempt > 1) return attempt
    await cluster.queue('work').stats()
    return process.kill(process.pid, 'SIGKILL')
  },
  crash(_, { attempt }) {
    note(`crash ${attempt}`)
    process.kill(process.pid, 'SIGKILL')
  },
}
const worker = await cluster.queue('work').work(handlers, { valuesFolder: folder, ...JSON.parse(options) })
process.stdout.write(`working ${worker.id}\n`)
