// Runs the code of the guides whose programs need a worker. Each guide has its own project, server and worker.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import { connectCluster, type Cluster } from 'conclave'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { examplesIn, filesOf, type Example } from './examples.ts'
import { Page } from './page.ts'

/** The programs of the guides use this id for "some task of yours". */
const SOME_TASK = '12-345'

let service: Server
let url: string

/** `/429,200` answers with these statuses in turn, and then repeats the last one. */
beforeAll(async () => {
  const counts = new Map<string, number>()
  service = createServer(({ url: path = '' }, response) => {
    const statuses = path.match(/\d+/g) ?? ['200']
    const count = counts.get(path) ?? 0
    counts.set(path, count + 1)
    response.writeHead(Number(statuses[count] ?? statuses.at(-1)), { 'retry-after': '0.001' }).end('a page')
  })
  await once(service.listen(0, '127.0.0.1'), 'listening')
  url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
})
afterAll(() => void service.close())

interface Guide {
  page: Page
  cluster: Cluster
  /** Returns the block that contains this text. */
  block(text: string): Example
}

interface GuideOptions {
  /** Texts that mark the programs which `suite` runs itself. Every other program must end without an error. */
  readonly own?: readonly string[]
  /** Files without exports that the node must load, too. */
  readonly imports?: readonly string[]
  /** The queues to work on, for a guide that shows handlers but no `worker.ts`. */
  readonly queues?: readonly string[]
  /** Returns the task that replaces `SOME_TASK`. */
  readonly someTask?: (cluster: Cluster) => Promise<{ readonly id: string }>
}

const workerOf = (queues: readonly string[]) => `import { connectCluster } from 'conclave'
import * as handlers from './handlers.js'
const cluster = await connectCluster()
for (const name of ${JSON.stringify(queues)}) await cluster.queue(name).work(handlers, { concurrency: 10 })
`

/** Starts the guide's worker or a node with its task modules, and runs each program of the guide. `suite` runs the tasks. */
function describeGuide(name: string, options: GuideOptions, suite: (guide: Guide) => void): void {
  const document = `docs/guides/${name}.md`
  const examples = examplesIn(document)
  const { own = [], imports = [], queues, someTask } = options
  const exports = (code: string) => /^export /m.test(code)

  describe(`docs - ${document}`, () => {
    const guide = { block: (text: string) => examples.find(({ code }) => code.includes(text))! } as Guide
    beforeAll(async () => {
      guide.page = new Page(document, { rewrite: code => code.replaceAll('https://example.com', url) })
      const files = filesOf(examples)
      if (queues !== undefined) guide.page.write('worker.ts', workerOf(queues))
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
    })

    const programs = examples.filter(
      ({ file, code }) => file === undefined && !exports(code) && !own.some(text => code.includes(text)),
    )
    test.each(programs)('docs - the program in line $line runs', async example => {
      const id = example.code.includes(SOME_TASK) ? (await someTask!(guide.cluster)).id : SOME_TASK
      await guide.page.run({ ...example, code: example.code.replaceAll(SOME_TASK, id) })
    })

    suite(guide)
  })
}

describeGuide(
  'queues',
  {
    own: ['.failures()'],
    someTask: cluster => cluster.queue('webhooks').add('deliver', { url }),
  },
  guide => {
    test('docs - a task that waits after a 429 loses no attempt', async () => {
      const task = await guide.cluster.queue('webhooks').add('sync', `${url}/429,429,200`, { attempts: 1 })
      expect(await task.result()).toBe('a page')
    })

    test('docs - dead letters are listed and retried, and failures are followed', async () => {
      const webhooks = guide.cluster.queue('webhooks')
      const fail = () => webhooks.add('deliver', { url: `${url}/500` }, { attempts: 1 })
      const dead = await fail()
      await expect(dead.result()).rejects.toThrow('the receiver answered 500')
      guide.page.write('dead.ts', guide.block('.failures()').code)
      const program = guide.page.start('npx tsx dead.ts')
      await eventually(() => program.stdout.includes(`${dead.id} { url:`))
      // The program follows only the failures that come after its last line has begun.
      await eventually(async () => {
        await (await fail()).result().catch(() => {})
        return /^\S+ \d the receiver answered 500$/m.test(program.stdout)
      })
      expect((await webhooks.stats()).failed).toBeGreaterThan(1)
    })
  },
)

describeGuide('steps', {}, guide => {
  test('docs - a flow spawns its children, takes its approval, and sleeps', async () => {
    const task = await guide.cluster.queue('albums').add('publish', ['a.jpg', 'b.jpg'])
    await task.send('approved', 'Ada')
    await eventually(async () => (await task.info()).steps?.some(({ name }) => name === 'embargo'))
    expect((await task.info()).steps).toMatchObject([
      { name: 'create' },
      { name: 'resize a.jpg', value: 'small-a.jpg' },
      { name: 'resize b.jpg', value: 'small-b.jpg' },
      { name: 'approved', value: 'Ada' },
      { name: 'embargo' },
    ])
  })

  test('docs - an approval ends the reminders', async () => {
    const task = await guide.cluster.queue('albums').add('review', 'holiday')
    await task.send('approved', 'Ada')
    expect(await task.result()).toBe('approved by Ada')
  })

  test('docs - a step with limits returns its value', async () => {
    expect(await (await guide.cluster.queue('albums').add('charge', `${url}/201`)).result()).toBe(201)
  })

  test('docs - a flow maps over the lines of a file', async () => {
    guide.page.write('words.txt', 'one two\nthree\n')
    expect(await (await guide.cluster.queue('albums').add('countFile', 'words.txt')).result()).toBe(3)
  })
})

describeGuide('traps', { queues: ['traps', 'payments'] }, guide => {
  const add = (task: string, input: unknown = null) => guide.cluster.queue('traps').add(task, input)

  test('docs - a hopeless task ends in its first attempt', async () => {
    const task = await add('notify', `${url}/410`)
    await expect(task.result()).rejects.toThrow('the receiver is gone')
    expect(await task.info()).toMatchObject({ state: 'dead', attempts: 1 })
  })

  test('docs - a child keeps its date', async () => {
    expect(await (await add('report')).result()).toMatch(/^the report of \d{4}$/)
  })

  test('docs - a step keeps its random value across a wait', async () => {
    const task = await add('confirm')
    await eventually(async () => (await task.info()).state === 'parked')
    await task.send('entered', (await task.info()).steps![0]!.value)
    expect(await task.result()).toBe(true)
  })

  test('docs - a loop takes one event in each round', async () => {
    const task = await add('collect', 2)
    await task.send('vote', 'yes')
    await task.send('vote', 'no')
    expect(await task.result()).toEqual(['yes', 'no'])
  })

  test('docs - a step behind a race runs at once', async () => {
    expect(await (await add('escalate', url)).result()).toBe('escalated')
  })

  test('docs - a flow recognizes an error by its name, and compensates', async () => {
    const task = await add('book', url)
    await expect(task.result()).rejects.toThrow('the booking is declined')
    expect((await task.info()).steps).toContainEqual(expect.objectContaining({ name: 'release', value: 200 }))
  })

  test('docs - a step opens and closes its file', async () => {
    const task = await add('sign', 'signatures.txt')
    await task.send('signed', 'Ada')
    await task.result()
    expect(readFileSync(join(guide.page.folder, 'signatures.txt'), 'utf8')).toBe('Ada\n')
  })
})

describeGuide('jobs', {}, guide => {
  test('docs - only an unrecoverable error ends a task at once', async () => {
    const job = await guide.cluster.submit('fetchPage', [`${url}/503,200`, `${url}/404`])
    const outcomes = []
    for await (const outcome of job.outcomes({ ordered: true })) outcomes.push(outcome)
    expect(outcomes).toMatchObject([
      { value: 'a page', attempt: 2 },
      { error: { name: 'UnrecoverableError' }, attempt: 1 },
    ])
  })

  test('docs - a task tells its progress, and logs', async () => {
    const job = await guide.cluster.submit('convert', [['a']])
    for await (const { value } of job.results()) expect(value).toBe(1)
    const events = []
    for await (const event of job.events({ follow: false })) events.push(event)
    expect(events).toContainEqual(expect.objectContaining({ type: 'log', text: 'page a' }))
    expect(events).toContainEqual(expect.objectContaining({ type: 'progress', value: 1 }))
  })
})

describeGuide('tasks', { imports: ['traced-tasks.ts'] }, guide => {
  test('docs - a task uses its resource inside the middleware', async () => {
    const job = await guide.cluster.submit('note', ['hello'])
    for await (const { value } of job.results()) expect(value).toBeNull()
    expect(readFileSync(join(guide.page.folder, 'journal.txt'), 'utf8')).toBe('hello\n')
    const events = []
    for await (const event of job.events({ follow: false })) events.push(event)
    expect(events).toMatchObject([{ type: 'log', text: expect.stringContaining('note has finished') }])
  })

  test('docs - a node closes its HTTP server on SIGTERM', async () => {
    const { code } = guide.block('// node.ts')
    guide.page.write('node.ts', `${code.replace('8080', String(await freePort()))}console.log('joined')\n`)
    const node = guide.page.start('npx tsx node.ts')
    await node.line(line => (line === 'joined' ? line : undefined))
    node.signal('SIGTERM')
    expect(await node.ended).toEqual({ code: 0, signal: null })
  })
})

describeGuide('calls', {}, guide => {
  test('docs - the command line calls a task', () => guide.page.follow('conclave call'))
})

test('docs - the test in the guide to testing passes', async () => {
  await using page = new Page('docs/guides/testing.md')
  const tests = page.start('npx tsx --test handlers.test.ts')
  expect(await tests.ended, tests.stdout).toEqual({ code: 0, signal: null })
  expect(tests.stdout).toMatch(/ pass 1$/m)
})
