// What a new user does with the README and with Getting started.

import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect } from 'vitest'
import { Page } from './page.ts'

/** Runs each program of the README, one after the other in the same project. */
export async function followReadme(nodeModules?: string, document = 'README.md'): Promise<void> {
  await using page = new Page(document, { nodeModules })
  const programs = page.examples.filter(({ prints }) => prints.length > 0)
  expect(programs.map(({ file }) => file)).toEqual(expect.arrayContaining(['service.ts', 'queue.ts']))
  for (const program of programs) await page.run(program)
}

/** Runs the README's service under `conclave up`, and kills its leader. */
export async function followHealing(): Promise<void> {
  await using page = new Page('README.md')
  const agent = await page.leaveRunning('conclave up')
  const pidsThat = (words: string) => agent.stdout.match(new RegExp(`^\\d+(?= ${words})`, 'gm')) ?? []
  await eventually(() => pidsThat('has joined').length === 3)
  process.kill(Number(pidsThat('leads').at(-1)), 'SIGKILL')
  await eventually(() => new Set(pidsThat('leads')).size > 1 && pidsThat('has joined').length === 4)
  expect(await agent.terminate(60_000), agent.stdout).toEqual({ code: 0, signal: null })
}

/** Runs the README's job, and meanwhile kills the leader and adds a node. */
export async function followJob(): Promise<void> {
  // The last task waits for a file, so that the job outlasts both events on any machine.
  const rewrite = (code: string) =>
    code.replace(
      'setTimeout(5, n * n)',
      `n < 200_000 || process.getBuiltinModule('fs').existsSync('done') ? $& : setTimeout(5).then(() => square(n))`,
    )
  await using page = new Page('README.md', { rewrite })
  const agent = await page.leaveRunning('--tasks')
  const job = page.follow('seq')
  await using cluster = await connectCluster({ connect: page.connect, lead: false })
  await using observer = await cluster.observe()
  let recorded = 0
  observer.on('report', ({ jobs }) => (recorded = jobs[0]?.recorded ?? recorded))
  await eventually(() => recorded > 0, { timeoutMs: 120_000 })

  const nodes = page.start('npx conclave nodes --json')
  await nodes.ended
  process.kill(JSON.parse(nodes.stdout).find(({ role }) => role === 'leader').pid, 'SIGKILL')
  const scale = page.start('npx conclave scale 4')
  expect(await scale.ended, scale.stdout).toEqual({ code: 0, signal: null })
  await eventually(() => observer.status.candidates.length === 4, { timeoutMs: 120_000 })
  page.write('done', '')
  await job

  const squares = readFileSync(join(page.folder, 'squares.ndjson'), 'utf8').trim().split('\n')
  expect([squares.length, squares.findIndex((line, i) => Number(line) !== (i + 1) ** 2)]).toEqual([
    200_000, -1,
  ])
  expect(await agent.terminate(60_000), agent.stdout).toEqual({ code: 0, signal: null })
}

/** The first run of the slow step lasts until its worker is killed, and the second run takes no time. */
const SLOW_STEP = "setTimeout((await import('node:fs')).existsSync('killed') ? 0 : 3_600_000)"

/** Follows Getting started from the first task to the test. */
export async function followGettingStarted(
  nodeModules?: string,
  document = 'docs/guides/getting-started.md',
): Promise<void> {
  const rewrite = (code: string) =>
    code
      .replace('setTimeout(20_000)', 'pause')
      .replace('    console.log(`worker ${process.pid} packs', `    const pause = ${SLOW_STEP}\n$&`)
  await using page = new Page(document, { nodeModules, rewrite })

  const first = await page.leaveRunning('worker.ts')
  await page.follow('sign-up.ts')
  await page.follow('shop charge')
  await page.follow('shop refund')

  const dashboard = await page.leaveRunning('dashboard')
  const [url] = /(?<=dashboard is at )\S+/.exec(dashboard.stdout)!
  expect(await (await fetch(`${url}api/v1/queues/shop`)).json()).toMatchObject({ name: 'shop', succeeded: 3 })
  await dashboard.terminate()

  const workers = [first, await page.leaveRunning('worker.ts')]
  const shipped = page.follow('shop ship')
  await eventually(() => workers.some(({ stdout }) => stdout.includes('packs')))
  const packer = workers.find(({ stdout }) => stdout.includes('packs'))!
  const other = workers.find(worker => worker !== packer)!
  expect(packer.stdout).toMatch(
    new RegExp(`printing the label of order.8\nworker ${packer.pid} packs order.8\n`),
  )
  page.write('killed', '')
  await packer.kill()
  await shipped

  other.signal('SIGINT')
  expect(await other.ended).toEqual({ code: 0, signal: null })
  expect(other.stdout).toMatch(new RegExp(`worker ${other.pid} packs order.8\n`))
  expect(other.stdout).not.toContain('label')

  const tests = page.start('npx tsx --test shop.test.ts')
  expect(await tests.ended, tests.stdout).toEqual({ code: 0, signal: null })
  expect(tests.stdout).toMatch(/ pass 1$/m)
}

/** Saves a file three times while a task runs under `tsx watch`. */
export async function followWatchLoop(): Promise<void> {
  const rewrite = (code: string) => code.replace('setTimeout(20_000)', 'setTimeout(3_600_000)')
  await using page = new Page('docs/guides/getting-started.md', { rewrite })
  const watcher = page.start(`'${process.execPath}' node_modules/tsx/dist/cli.mjs watch worker.ts`)
  try {
    await eventually(() => watcher.stdout.includes('is ready'), { timeoutMs: 120_000 })
    await page.follow('--max-losses')
    for (let saves = 0; ; saves++) {
      await eventually(() => watcher.stdout.split('packs order 9').length > saves + 1, { timeoutMs: 120_000 })
      if (saves === 3) break
      appendFileSync(join(page.folder, 'handlers.ts'), '// saved\n')
    }
  } finally {
    await watcher.terminate()
  }
}
