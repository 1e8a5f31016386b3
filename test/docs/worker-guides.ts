// Runs the code of the guides whose programs need a worker. Each guide has its own project, server and worker.

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { examplesIn, filesOf, pathOf } from './examples.ts'
import { SUITES, type Guide } from './guide-suites.ts'
import { Page } from './page.ts'

/** The programs of the guides use this id for "some task of yours". */
const SOME_TASK = '12-345'

/** Starts a web service. `/429,200` answers with these statuses in turn, and then repeats the last one. */
async function startService(): Promise<Server> {
  const counts = new Map<string, number>()
  const service = createServer(({ url: path = '' }, response) => {
    const statuses = path.match(/\d+/g) ?? ['200']
    const count = counts.get(path) ?? 0
    counts.set(path, count + 1)
    response.writeHead(Number(statuses[count] ?? statuses.at(-1)), { 'retry-after': '0.001' }).end('a page')
  })
  await once(service.listen(0, '127.0.0.1'), 'listening')
  return service
}

interface GuideOptions {
  /** Texts that mark the programs which the guide's suite runs itself. Every other program must end without an error. */
  readonly own?: readonly string[]
  /** Files without exports that the node must load, too. */
  readonly imports?: readonly string[]
  /** Returns the task that replaces `SOME_TASK`. */
  readonly someTask?: (guide: Guide) => Promise<{ readonly id: string }>
}

/** The guides whose programs need a worker. */
export const WITH_WORKERS: Readonly<Record<string, GuideOptions>> = {
  'docs/guides/queues.md': {
    own: ['.failures()'],
    someTask: ({ cluster, url }) => cluster.queue('webhooks').add('deliver', { url }),
  },
  'docs/guides/workflows.md': {},
  'docs/guides/jobs.md': {},
  'docs/guides/tasks.md': { imports: ['traced-tasks.ts'] },
  'docs/guides/calls.md': {},
}

/** Starts the guide's worker or a node with its task modules, and runs each program of the guide. Its suite runs the tasks. */
export function describeGuide(document: string): void {
  const examples = examplesIn(document)
  const { own = [], imports = [], someTask } = WITH_WORKERS[pathOf(document)]!
  const exports = (code: string) => /^export /m.test(code)

  describe(`docs - ${document}`, () => {
    const block = (text: string) => examples.find(({ code }) => code.includes(text))!
    const guide = { isReleased: document !== pathOf(document), block } as Guide
    let service: Server
    beforeAll(async () => {
      service = await startService()
      guide.url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
      guide.page = new Page(document, { rewrite: code => code.replaceAll('https://example.com', guide.url) })
      const files = filesOf(examples)
      if (files.has('handlers.ts')) guide.page.start('npx tsx worker.ts')
      else {
        const modules = [...files].flatMap(([file, code]) => (exports(code) ? [file] : []))
        guide.page.write(
          'all.ts',
          [...modules, ...imports].map(file => `export * from './${file}'\n`).join(''),
        )
        guide.page.start('npx conclave join --tasks ./all.ts --slots 10 --threads 1')
      }
      guide.cluster = await connectCluster({ connect: guide.page.connect, lead: false })
      await eventually(async () => (await guide.cluster.status()).leader !== null)
    })
    afterAll(async () => {
      await guide.cluster.close()
      await guide.page[Symbol.asyncDispose]()
      service.close()
    })

    const programs = examples.filter(
      ({ file, code }) => file === undefined && !exports(code) && !own.some(text => code.includes(text)),
    )
    test.each(programs)('docs - the program in line $line runs', async example => {
      const id = example.code.includes(SOME_TASK) ? (await someTask!(guide)).id : SOME_TASK
      await guide.page.run({ ...example, code: example.code.replaceAll(SOME_TASK, id) })
    })

    SUITES[pathOf(document)]!(guide)
  })
}

export async function followTesting(document = 'docs/guides/testing.md'): Promise<void> {
  await using page = new Page(document)
  const tests = page.start('npx tsx --test handlers.test.ts')
  expect(await tests.ended, tests.stdout).toEqual({ code: 0, signal: null })
  expect(tests.stdout).toMatch(/ pass 1$/m)
}
