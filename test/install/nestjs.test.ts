// `conclave/nestjs` from the tarball, with both major versions of NestJS.

import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { eventually, inMemoryServer } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { root } from '../docs/examples.ts'
import { Project, tsc } from './project.ts'

const PATIENT = { timeoutMs: 120_000, everyMs: 50 }
const UPGRADE =
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n'

/** `jest` is the kind of module in which Jest can load that version. */
const VERSIONS = [
  { nest: '11.2.16', fastify: '11.2.8', schedule: '6.1.3', terminus: '11.1.1', jest: 'commonjs' },
  { nest: '12.8.0', fastify: '12.6.3', schedule: '12.0.4', terminus: '12.2.0', jest: 'module' },
]

/** A failed test leaves its cluster open, so it ends the process. */
const GLOBALS = `import { test } from 'node:test'
globalThis.test = (title, body) => test(title, () => body().catch(error => (console.error(error), process.exit(1))))`

const compilerOptions = {
  module: 'nodenext',
  target: 'es2023',
  strict: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
  skipLibCheck: true,
  types: ['node'],
}

describe.each(VERSIONS)('NestJS $nest', ({ nest, fastify, schedule, terminus, jest }) => {
  const project = new Project()
  afterAll(() => project[Symbol.asyncDispose]())
  beforeAll(async () => {
    const parts = ['common', 'core', 'platform-express', 'platform-socket.io', 'testing', 'websockets']
    await project.install(
      '--ignore-scripts',
      await project.pack(),
      ...parts.map(name => `@nestjs/${name}@${nest}`),
      ...[`platform-fastify@${fastify}`, `schedule@${schedule}`, `terminus@${terminus}`].map(
        name => `@nestjs/${name}`,
      ),
      '@types/node@20.19.43',
      'jest@30.5.2',
    )
    for (const type of ['commonjs', 'module']) {
      cpSync(join(root, 'test/install/nestjs'), join(project.folder, type), { recursive: true })
      project.write({
        [`${type}/package.json`]: JSON.stringify({ type }),
        [`${type}/tsconfig.json`]: JSON.stringify({ compilerOptions }),
        [`${type}/globals.mjs`]: GLOBALS,
      })
      await project.run([process.execPath, tsc], type)
    }
  }, 900_000)

  test.for(['commonjs', 'module'])('nestjs - a testing module works in the type %s', async type => {
    const command = [process.execPath, '--import=./globals.mjs', '--test-reporter=tap', 'suite.js']
    expect(await project.run(command, type)).toContain('# pass 5')
  })

  test('nestjs - a testing module works in Jest', async () => {
    const flags = jest === 'module' ? ['--experimental-vm-modules'] : []
    const config = JSON.stringify({ testRegex: 'suite.js', transform: {}, testTimeout: 120_000 })
    const command = [
      process.execPath,
      ...flags,
      '../node_modules/jest/bin/jest.js',
      '--json',
      '--forceExit',
      '--config',
      config,
    ]
    const report = (await project.run(command, jest)).at(-1)
    expect(JSON.parse(report!)).toMatchObject({ numPassedTests: 5, numFailedTests: 0 })
  })

  test.for([
    ['commonjs', 'express'],
    ['module', 'fastify'],
  ])(
    'nestjs - in %s on %s, tasks finish first, readiness fails, and the connection closes last',
    async ([type, platform]) => {
      await using server = await inMemoryServer()
      const app = project.start(
        ['env', `CONCLAVE_CONNECT=${server.connectString}`, process.execPath, 'replica.js', platform!],
        type,
      )
      const url = await app.line(line => /^listening on (.*)/.exec(line)?.[1])
      const until = (text: string) =>
        eventually(() => expect(app.stdout, app.stderr).toContain(text), PATIENT)
      const statusOf = async (path: string) => (await fetch(url + path)).status
      // These clients never hang up.
      for (const head of [
        `GET /socket.io/?EIO=4&transport=websocket HTTP/1.1\r\n${UPGRADE}`,
        'GET /events HTTP/1.1\r\nAccept: text/event-stream\r\n',
      ]) {
        const client = connect({ port: Number(new URL(url).port), host: '127.0.0.1', allowHalfOpen: true })
        onTestFinished(() => void client.destroy())
        client.on('error', () => {}).write(`${head}Host: shop\r\n\r\n`)
        expect(String(await once(client, 'data'))).toMatch(/^HTTP\/1.1 (101|200)/)
      }
      await until('task waits')
      expect(await statusOf('/health')).toBe(200)
      app.signal('SIGTERM')
      await eventually(async () => (await statusOf('/health')) === 503, PATIENT)
      await statusOf('/open/task')
      await until('SIGTERM waits')
      expect(await statusOf('/health')).toBe(503)
      await statusOf('/open/SIGTERM')
      expect(await app.ended).toMatchObject({ signal: 'SIGTERM' })
      expect(app.stdout).toContain('Awaiting 100ms before shutdown')
      expect(app.stdout.match(/(?<=^> ).*/gm)).toEqual([
        'bootstrapped',
        'task waits',
        'task finished',
        'destroyed',
        'SIGTERM waits',
        'still connected',
      ])
    },
  )
})
