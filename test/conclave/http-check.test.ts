import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../architecture/repository.ts'
import { program } from '../support/programs.ts'

/** `fetch` refuses these ports. */
const BAD_PORTS = [6000, 6566, 6665, 6666, 6667, 6668, 6669, 6697, 10_080]
const urlOf = (path: string): string => pathToFileURL(join(root, 'packages', path)).href

/** Prints the outcome of `--check` and of `httpCheck` for each URL. */
const PROGRAM = `
  import { parseCheck } from '${urlOf('host/dist/base/parse-check.js')}'
  import { httpCheck } from '${urlOf('discovery/dist/bundle.js')}'

  for (const url of process.argv.slice(1))
    for (const check of [await parseCheck(url), httpCheck(url)])
      console.log(await check(new AbortController().signal).then(() => 'passes', error => error.message))`

/** Takes the first free port. */
async function serve(ports: readonly number[], handler: RequestListener): Promise<string> {
  const server = createServer(handler)
  try {
    await once(server.listen(ports[0], '127.0.0.1'), 'listening')
  } catch (error) {
    if (ports.length === 1) throw error
    return serve(ports.slice(1), handler)
  }
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

for (const { name, tags, node } of [
  { name: 'this Node.js', tags: ['ci'], node: process.execPath },
  { name: 'Node.js 20', tags: ['ci', 'node-20'], node: program('node-20', 'node') },
  { name: 'Node.js 24', tags: ['ci', 'node-24'], node: program('node-24', 'node') },
])
  test(`HTTP check - reaches any port without a proxy on ${name}`, { tags }, async () => {
    const proxy = await serve([0], (_, response) => response.writeHead(502).end())
    const app = await serve(BAD_PORTS, ({ url }, response) => {
      if (url === '/moved') response.writeHead(302, { Location: '/cookies' }).end()
      else if (url === '/loop') response.writeHead(307, { Location: '/loop' }).end()
      else if (url === '/cookies') response.setHeader('Set-Cookie', 'a'.repeat(19_000)).end()
      else if (url === '/endless') response.write('a')
      else response.writeHead(503).end()
    })
    const outcomes = {
      [`${app}/moved`]: 'passes',
      [`${app}/endless`]: 'passes',
      [`${app}/loop`]: 'more than 20 redirects',
      [`${app.replace('//', '//user:secret@')}/down`]: `${app}/down answered with status 503`,
    }
    const { stdout } = await promisify(execFile)(
      node,
      ['--input-type=module', '-e', PROGRAM, ...Object.keys(outcomes)],
      { env: { PATH: process.env['PATH'], NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy } },
    )
    expect(stdout.trim().split('\n')).toEqual(Object.values(outcomes).flatMap(each => [each, each]))
  })
