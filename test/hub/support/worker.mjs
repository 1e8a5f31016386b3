import { existsSync, writeSync } from 'node:fs'
import { connectCluster } from 'conclave'

const say = line => writeSync(1, `${line}\n`)
const cluster = await connectCluster()
const handlers = {
  /** Blocks the thread until the file exists. Without a file, it returns at once. */
  run({ name, file }, { attempt }) {
    if (name !== undefined) say(`began ${name}`)
    while (file !== undefined && !existsSync(file))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    return { pid: process.pid, attempt }
  },
}
await cluster.queue('q').work(handlers, JSON.parse(process.argv[2]))
say('ready')
