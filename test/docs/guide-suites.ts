import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort } from '@conclave/testing'
import type { Cluster } from 'conclave'
import { expect, test } from 'vitest'
import type { Example } from './examples.ts'
import type { Page } from './page.ts'

export interface Guide {
  /** Whether the guide is that of an earlier release. */
  isReleased: boolean
  page: Page
  cluster: Cluster
  /** The web service that replaces `https://example.com`. */
  url: string
  /** Returns the block that contains this text. */
  block(text: string): Example
}

/** Runs the tasks of each guide. Test a new task with `testOf`, because the last release's guide lacks it. */
export const SUITES: Readonly<Record<string, (guide: Guide) => void>> = {
  'docs/guides/queues.md': guide => {
    test('docs - a task that waits after a 429 loses no attempt', async () => {
      const task = await guide.cluster
        .queue('webhooks')
        .add('sync', `${guide.url}/429,429,200`, { attempts: 1 })
      expect(await task.result()).toBe('a page')
    })

    test('docs - dead letters are listed and retried, and failures are followed', async () => {
      const webhooks = guide.cluster.queue('webhooks')
      const fail = () => webhooks.add('deliver', { url: `${guide.url}/500` }, { attempts: 1 })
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

    testOf(guide, 'pay')('docs - an idempotent payment succeeds', async () => {
      expect(await (await guide.cluster.queue('webhooks').add('pay', `${guide.url}/201`)).result()).toBe(201)
    })

    testHopelessTask(guide, 'webhooks')
  },

  'docs/guides/workflows.md': guide => {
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
      expect(await (await guide.cluster.queue('albums').add('charge', `${guide.url}/201`)).result()).toBe(201)
    })

    test('docs - a flow maps over the lines of a file', async () => {
      guide.page.write('words.txt', 'one two\nthree\n')
      expect(await (await guide.cluster.queue('albums').add('countFile', 'words.txt')).result()).toBe(3)
    })

    testOf(guide, 'poll')('docs - a workflow restarts until it is ready', async () => {
      expect(await (await guide.cluster.queue('albums').add('poll', 1)).result()).toBe('ready after 3 tries')
    })

    testReplayRules(guide, 'albums')
  },

  'docs/guides/jobs.md': guide => {
    test('docs - only an unrecoverable error ends a task at once', async () => {
      const job = await guide.cluster.submit('fetchPage', [`${guide.url}/503,200`, `${guide.url}/404`])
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
  },

  'docs/guides/tasks.md': guide => {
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
  },

  'docs/guides/calls.md': guide => {
    test('docs - the command line calls a task', () => guide.page.follow('conclave call'))
  },
}

/** Returns `test`, or a no-op if the guide of an earlier release lacks the task. */
function testOf(guide: Guide, task: string): (name: string, run: () => Promise<void>) => void {
  return guide.isReleased && guide.block(`function ${task}(`) === undefined ? () => {} : test
}

function testHopelessTask(guide: Guide, name: string): void {
  const queue = () => guide.cluster.queue(name)

  testOf(guide, 'notify')('docs - a hopeless task ends in its first attempt', async () => {
    const task = await queue().add('notify', `${guide.url}/410`)
    await expect(task.result()).rejects.toThrow('the receiver is gone')
    expect(await task.info()).toMatchObject({ state: 'dead', attempts: 1 })
  })
}

function testReplayRules(guide: Guide, name: string): void {
  const queue = () => guide.cluster.queue(name)

  testOf(guide, 'report')('docs - a child keeps its date', async () => {
    expect(await (await queue().add('report', null)).result()).toMatch(/^the report of \d{4}$/)
  })

  testOf(guide, 'confirm')('docs - a step keeps its random value across a wait', async () => {
    const task = await queue().add('confirm', null)
    await eventually(async () => (await task.info()).state === 'parked')
    await task.send('entered', (await task.info()).steps![0]!.value)
    expect(await task.result()).toBe(true)
  })

  testOf(guide, 'collect')('docs - a loop takes one event in each round', async () => {
    const task = await queue().add('collect', 2)
    await task.send('vote', 'yes')
    await task.send('vote', 'no')
    expect(await task.result()).toEqual(['yes', 'no'])
  })

  testOf(guide, 'escalate')('docs - a step behind a race runs at once', async () => {
    expect(await (await queue().add('escalate', guide.url)).result()).toBe('escalated')
  })

  testOf(guide, 'book')('docs - a flow recognizes an error by its name, and compensates', async () => {
    const task = await queue().add('book', guide.url)
    await expect(task.result()).rejects.toThrow('the booking is declined')
    expect((await task.info()).steps).toContainEqual(expect.objectContaining({ name: 'release', value: 200 }))
  })

  testOf(guide, 'sign')('docs - a step opens and closes its file', async () => {
    const task = await queue().add('sign', 'signatures.txt')
    await task.send('signed', 'Ada')
    await task.result()
    expect(readFileSync(join(guide.page.folder, 'signatures.txt'), 'utf8')).toBe('Ada\n')
  })
}
