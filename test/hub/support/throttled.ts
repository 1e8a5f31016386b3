import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream/promises'
// oxlint-disable-next-line no-restricted-imports -- the delays are the injected fault, and wait for no result
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'

/** Returns a URL that reaches a local hub through a link of this speed, until the test ends. */
export async function throttled(hubUrl: string, bitsPerSecond: number): Promise<string> {
  const { host, port } = new URL(hubUrl)
  async function* throttle(chunks) {
    for await (const chunk of chunks) yield await sleep((8_000 * chunk.length) / bitsPerSecond, chunk)
  }
  const link = createServer(socket => {
    pipeline(socket, throttle, connect(Number(port), '127.0.0.1'), throttle, socket).catch(() => {})
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void link.close())
  await once(link, 'listening')
  return hubUrl.replace(host, `127.0.0.1:${link.address().port}`)
}
