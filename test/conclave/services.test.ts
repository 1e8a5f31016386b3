import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  EmbeddedServerProcess,
  eventually,
  FaultProxy,
  freePort,
  TemporaryFolder,
  type TestProcess,
} from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startConclave } from '../support/conclave.ts'

let server: EmbeddedServerProcess
let folder: TemporaryFolder

beforeAll(async () => {
  folder = new TemporaryFolder()
  server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
  // Serves HTTP on the port in the first argument. Answers with status 500 after a request for /break.
  writeFileSync(
    join(folder.path, 'server.mjs'),
    `import { createServer } from 'node:http'
let status = 200
createServer((request, response) => {
  if (request.url === '/break') status = 500
  response.writeHead(status).end()
}).listen(process.argv[2], '127.0.0.1')
process.on('SIGTERM', () => process.exit(7))`,
  )
})

afterAll(async () => {
  await server.close()
  await folder.remove()
})

function services(...args: readonly string[]): TestProcess {
  return startConclave(['services', ...args], {
    cwd: folder.path,
    env: { CONCLAVE_CONNECT: server.connectString, CONCLAVE_SESSION_TIMEOUT: '2s' },
  })
}

describe('conclave services', () => {
  test.concurrent(
    'register - a program is an instance while it is healthy, and the command has its exit code',
    async () => {
      const port = await freePort()
      const watcher = services('watch', 'web', '--json')
      const changes = (): string =>
        watcher.stdout
          .split('\n')
          .slice(0, -1)
          .map(line => JSON.parse(line) as { change: string; instance: { status: string } })
          .map(({ change, instance }) => `${change} ${instance.status}`)
          .join()
      const url = `http://127.0.0.1:${port}`
      const options = [
        '--port',
        String(port),
        '--id',
        'a',
        '--tag',
        'v2',
        '--check',
        url,
        '--interval',
        '50ms',
      ]
      const owner = services('register', 'web', ...options, '--', 'node', 'server.mjs', String(port))
      await eventually(() => changes() === 'added up', { what: 'the instance' })
      await fetch(`${url}/break`)
      await eventually(() => changes().endsWith('removed up'), { what: 'the removal' })
      expect(owner.stderr).toContain(
        `web a at 127.0.0.1:${port} is not listed, because a check fails: ${url} answered`,
      )
      owner.signal('SIGTERM')
      expect(await owner.ended).toEqual({ code: 7, signal: null })
      watcher.signal('SIGINT')
      expect(await watcher.ended).toEqual({ code: 0, signal: null })
    },
  )

  test.concurrent(
    'register - says "is listed" only when a slow server has the instance',
    async ({ onTestFinished }) => {
      await using proxy = await FaultProxy.start(server.endpoint)
      await using zk = await ZooKeeper.connect(server.connectString)
      proxy.delay(200)
      const options = [
        '--connect',
        proxy.connectString,
        '--session-timeout',
        '10s',
        '--path',
        '/slow',
        '--id',
        'a',
      ]
      const failsOnce = 'test -e checked || { touch checked; false; }'
      const owner = services('register', 'web', ...options, '--check', failsOnce, '--', 'sleep', '600')
      onTestFinished(async () => (owner.signal('SIGTERM'), void (await owner.ended)))
      await eventually(() => owner.stderr.includes('is listed'))
      expect(await zk.exists('/slow/web/a')).not.toBeNull()
    },
  )

  test.concurrent(
    'serve --acl - other clients of ZooKeeper can read neither instances nor keys',
    { tags: ['quick'] },
    async ({ onTestFinished }) => {
      const auth = [{ scheme: 'digest', auth: 'registry:secret' }]
      writeFileSync(join(folder.path, 'client.json'), JSON.stringify({ auth }))
      const access = ['--client-config', 'client.json', '--acl', 'auth::cdrwa']
      const serving = services('serve', '--path', '/closed', '--consul', '0', '--json', ...access)
      onTestFinished(async () => void (await serving.kill()))
      const address = await serving.line(line => /"consul":"([^"]+)"/.exec(line)?.[1])
      for (const path of ['agent/service/register', 'kv/a']) {
        const body = JSON.stringify({ Name: 'db', Check: { TTL: '10m' } })
        expect((await fetch(`http://${address}/v1/${path}`, { method: 'PUT', body })).status).toBe(200)
      }
      await using stranger = await ZooKeeper.connect(server.connectString)
      for (const path of ['', '/db', '/db/db', '.consul', '.renewals', '.checkers'])
        await expect(stranger.getChildren(`/closed${path}`)).rejects.toMatchObject({ code: 'NO_AUTH' })
    },
  )

  test.concurrent('invalid input - one sentence, and nothing is started', async () => {
    const unknown = services('maintenance', 'web', 'b')
    const missing = services('register', 'web', '--', 'no-such-program')
    const check = services('register', 'web', '--check', 'tcp://web', '--', 'node', '-e', 'console.log(1)')
    const ends = await Promise.all([unknown, missing, check].map(({ ended }) => ended))
    expect(ends.map(({ code }) => code)).toEqual([1, 127, 2])
    expect(unknown.stderr).toMatch(/^conclave: there is no instance 'b' of web/)
    expect(missing.stderr).toBe("conclave: cannot start 'no-such-program': there is no such program\n")
    expect([check.stdout, check.stderr]).toEqual([
      '',
      "conclave: 'tcp://web' has no port: write tcp://HOST:PORT\n",
    ])
  })
})
