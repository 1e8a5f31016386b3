// 0.9.0 programs that could notice the corrected headers of a decompressed response.

import { outputOf, programsOf, type Stage } from '../stage.ts'

const program = programsOf('0.9.0')

/** Prints the expression for a compressed `response` of each transport. */
async function resultsOf(stage: Stage, expression: string): Promise<string> {
  await stage.server()
  return outputOf(
    stage.script(`
      import { createServer } from 'node:http'
      import { gzipSync } from 'node:zlib'
      const cluster = await conclave.connectCluster()
      for (const transport of ['fetch', 'http']) {
        const service = cluster.service(transport, { transport })
        const server = createServer((_, response) => response.setHeader('content-encoding', 'gzip').end(gzipSync('plain')))
        await service.register(server.listen(0, '127.0.0.1'), { noticeMs: 0 })
        const response = await service.fetch('/')
        console.log(String(${expression}))
      }
      await cluster.close()`),
  )
}

program('reads a compressed response', { both: 'plain\nplain' }, stage =>
  resultsOf(stage, 'await response.text()'),
)

program('reads the encoding of a compressed response', { old: 'gzip\ngzip', today: 'null\nnull' }, stage =>
  resultsOf(stage, "response.headers.get('content-encoding')"),
)
