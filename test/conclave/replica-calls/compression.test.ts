// Responses that a transport has decompressed.

import { expect } from 'vitest'
import { type Stage, outputOf, test } from '../../support/stage.ts'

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

test('compression - both transports decompress a response', async ({ stage }) => {
  expect(await resultsOf(stage, 'await response.text()')).toEqual('plain\nplain')
})

test('compression - a decompressed response has no Content-Encoding', async ({ stage }) => {
  expect(await resultsOf(stage, "response.headers.get('content-encoding')")).toEqual('null\nnull')
})
