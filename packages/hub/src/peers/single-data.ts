import { askServer } from '@conclave/client'
import { nodePlatform, UsageError } from '@conclave/core'
import { EmbeddedServer } from '@conclave/server'

/** Opens the data of a single hub once more, which repairs a torn log. Throws `UsageError` if they do not fit into Apache's heap. */
export async function settleSingleData(dataDir: string, znodeBytes: number): Promise<void> {
  await using server = await EmbeddedServer.start({ dataDir, port: 0, socket: process.platform !== 'win32' })
  const figures = await askServer(nodePlatform, server.endpoint, 'mntr')
  const bytes = Number(/^zk_approximate_data_size\t(\d+)/m.exec(figures)?.[1])
  const [present, allowed] = [bytes, znodeBytes].map(each => Math.ceil(each / 2 ** 20))
  if (bytes > znodeBytes)
    throw new UsageError(
      `${dataDir} has ${present} MiB of znodes, and this memory allows ${allowed}: remove jobs or drain queues first, or add memory`,
    )
}
