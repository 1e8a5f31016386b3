// @module-tag frameworks
// Runs the guide's lines for each framework through a graceful shutdown of the leader.

import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, inMemoryServer, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { transformSync } from 'esbuild'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readText, root } from '../../architecture/repository.ts'
import { RUNTIMES } from './runtimes.ts'

const POST = { method: 'POST' }
const PATIENT = { timeoutMs: 60_000 }

function blockOf(document: string, mark: string): string {
  const blocks = [...readText(document).matchAll(/^```(?:js|typescript)\n([^]*?)^```/gm)]
  return blocks.find(([block]) => block.includes(mark))![1]!
}

const guide = (mark: string): string => blockOf('docs/guides/own-service.md', mark)
const CLOSING_APP = blockOf('docs/recipes/graceful-shutdown.md', 'app?.close()')
const NEST_FILTER = guide('@Catch(')
const NEST_HOOKS = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown']

const nest = (platform: string, adapter: string, lines = NEST_FILTER): string => `
import 'reflect-metadata'
import { Catch, Controller, HttpCode, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ${adapter} } from '@nestjs/platform-${platform}'
@Controller() class Shop {
  @Post('gather') @HttpCode(200) gather() { return shop.asLeader(gather) }
  ${NEST_HOOKS.map(hook => `${hook}() { return hook('${hook}') }`).join('\n')}
}
@Module({ controllers: [Shop] }) class AppModule {}
app = await NestFactory.create(AppModule, new ${adapter}(), { logger: false })
${lines}`

const FRAMEWORKS: Record<string, { lines: string; hooks?: string[] }> = {
  Fastify: {
    lines: `import Fastify from 'fastify'
app = Fastify()
app.post('/gather', () => shop.asLeader(gather))
for (const name of ['preClose', 'onClose']) app.addHook(name, () => hook(name))
await app.listen({ port, host })
await shop.register(app.server)`,
    hooks: ['preClose', 'onClose'],
  },
  Express: { lines: `import express from 'express'\n${guide('express()')}` },
  Koa: { lines: `import Koa from 'koa'\n${guide('new Koa()')}` },
  Hono: {
    lines: `import { Hono } from 'hono'\nimport { serve } from '@hono/node-server'\n${guide('new Hono()')}`,
  },
  'NestJS on Express': { lines: nest('express', 'ExpressAdapter'), hooks: NEST_HOOKS },
  'NestJS on Fastify': { lines: nest('fastify', 'FastifyAdapter'), hooks: NEST_HOOKS },
  'node:http': { lines: `import { createServer } from 'node:http'\n${guide('createServer(')}` },
}

/** The admitted request ends at SIGUSR2, and the task when the server has closed. */
const replica = (lines: string, hasHooks: boolean, task = "once(registered, 'close')"): string => `
import { once } from 'node:events'
import { connectCluster, NotLeaderError } from '${join(root, 'packages/conclave/dist/index.js')}'
${hasHooks ? CLOSING_APP : 'const cluster = await connectCluster({ closeOnSignal: true })'}
const [shop, port, host] = [cluster.service('shop'), 0, '127.0.0.1']
const hook = async name => console.log(await cluster.queue('log').add('hook', name).then(() => name))
const gather = async () => {
  const released = once(process, 'SIGUSR2')
  console.log('admitted')
  await released
  return 'old leader'
}
let registered
const register = shop.register.bind(shop)
shop.register = given => register((registered = given))
${lines}
await cluster.queue('jobs').work({ async slow() {
  console.log('task runs')
  await ${task}
  await cluster.queue('log').add('task', null)
  console.log('task finished')
} })
await cluster.queue('jobs').add('slow', null)
void shop.lead(({ signal }) => signal.addEventListener('abort', () => {
  console.log('resigning')
  registered.prependListener('request', (_, response) =>
    response.once('finish', () => response.statusCode === 503 && console.log('declined')))
}))`

/** Starts a leader with a running task and an admitted request, and a successor. */
async function startLeader(node: string, source: string) {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const folder = mkdtempSync(join(tmpdir(), 'conclave-frameworks-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  symlinkSync(join(root, '.cache/programs/frameworks/node_modules'), join(folder, 'node_modules'))
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true, verbatimModuleSyntax: true } }
  writeFileSync(join(folder, 'app.mjs'), transformSync(source, { loader: 'ts', tsconfigRaw }).code)
  const env = { CONCLAVE_CONNECT: server.connectString }
  const leader = new TestProcess(node, [join(folder, 'app.mjs')], { env })
  onTestFinished(async () => void (await leader.kill()))
  const until = (line: string) =>
    eventually(() => expect(leader.stdout, leader.stderr).toContain(`${line}\n`), PATIENT)
  const cluster = await connectCluster({ connect: server.connectString })
  onTestFinished(() => cluster.close())
  const shop = cluster.service('shop')
  await until('task runs')
  const admitted = shop.fetchLeader('/gather', POST)
  admitted.catch(() => {})
  await until('admitted')
  const successor = createServer((_request, response) => response.end('new leader'))
  await shop.register(successor.listen(0, '127.0.0.1'), { noticeMs: 0 })
  void shop.lead()
  leader.signal('SIGTERM')
  await until('resigning')
  return { leader, shop, admitted, until }
}

for (const { name, tags, node } of RUNTIMES.slice(0, 2)) {
  describe(`on ${name}`, { tags, timeout: 120_000 }, () => {
    test.for(Object.keys(FRAMEWORKS))(
      'frameworks - %s hands over without a failed POST, and its hooks follow the last task',
      async framework => {
        const { lines, hooks } = FRAMEWORKS[framework]!
        const { leader, shop, admitted, until } = await startLeader(node, replica(lines, hooks !== undefined))
        const declined = shop.fetchLeader('/gather', POST)
        await until('declined')
        leader.signal('SIGUSR2')
        expect(await (await admitted).text()).toContain('old leader')
        expect(await (await declined).text()).toBe('new leader')
        expect((await leader.ended).code).toBe(0)
        const events = leader.stdout.split('\n').filter(line => !['', 'declined'].includes(line))
        expect(events).toEqual(['task runs', 'admitted', 'resigning', 'task finished', ...(hooks ?? [])])
        // Express logs every error that reaches its default handler.
        if (framework !== 'Express') expect(leader.stderr).toBe('')
      },
    )

    test('frameworks - without the filter, NestJS sends an unmarked 503, which is not retried', async () => {
      const lines = nest('express', 'ExpressAdapter', NEST_FILTER.replace(/^app.useGlobalFilters.*/m, ''))
      const { shop } = await startLeader(node, replica(lines, true))
      expect((await shop.fetchLeader('/gather', POST)).status).toBe(503)
    })

    test("frameworks - the signal of Nest's enableShutdownHooks does not cut a task silently", async () => {
      // A signal within 300 ms of the first counts as its echo.
      const slowHook = 'app.get(Shop).onApplicationShutdown = () => new Promise(end => setTimeout(end, 400))'
      const lines = nest(
        'express',
        'ExpressAdapter',
        `${slowHook}\napp.enableShutdownHooks()\n${NEST_FILTER}`,
      )
      const { leader } = await startLeader(node, replica(lines, true, 'new Promise(() => {})'))
      leader.signal('SIGUSR2')
      expect((await leader.ended).code).toBe(143)
      expect(leader.stderr).toMatch(/a second signal has cut .* enableShutdownHooks/)
    })
  })
}
