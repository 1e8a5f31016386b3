import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, inMemoryServer, temporaryFolder, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { libraryOf, TODAY } from '../support/stage.ts'

const TASKS = fileURLToPath(new URL('./rolling-tasks.mjs', import.meta.url))

/** A server for processes of this build and of the previous release. `cluster` is a connection of today. */
export async function mixedCluster() {
  const server = await inMemoryServer()
  const folder = temporaryFolder()
  const connect = server.connectString
  const cluster = await connectCluster({ connect })
  const processes = []
  const start = (checkout, ...args) => {
    const bin = join(checkout, 'packages/conclave/bin/conclave.js')
    processes.push(new TestProcess(process.execPath, [bin, ...args, '--connect', connect]))
    return processes.at(-1)
  }
  return {
    cluster,
    folder: folder.path,
    connectWith: async checkout => (await libraryOf(checkout)).connectCluster({ connect }),
    /** Runs a command of today. */
    async run(...args) {
      const command = start(TODAY, ...args)
      const { code } = await command.ended
      return { code, text: command.stdout + command.stderr }
    },
    /** Resolves when the node is a candidate. */
    async join(checkout, nodeId, ...flags) {
      const own = ['--tasks', TASKS, '--slots', '2', '--id', nodeId, '--values-folder', folder.path]
      const node = start(checkout, 'join', ...own, ...flags)
      await eventually(async () => !node.isRunning || (await cluster.status()).candidates.includes(nodeId))
      if (!node.isRunning) throw new Error(node.stderr)
      return node
    },
    async [Symbol.asyncDispose]() {
      await cluster.close()
      await Promise.all(processes.map(each => each.kill()))
      await server.close()
      await folder.remove()
    },
  }
}
