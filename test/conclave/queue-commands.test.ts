import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, TemporaryFolder } from '@conclave/testing'
import { connectCluster, RetryLaterError } from 'conclave'
import { testCluster, type TestCluster } from 'conclave/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { runConclave } from '../support/conclave.ts'

const tasks = new URL('./support/timed-tasks.ts', import.meta.url)
const DAY = 86_400_000
const folder = new TemporaryFolder()
let local: TestCluster

beforeAll(async () => {
  local = await testCluster({ tasks })
  vi.stubEnv('CONCLAVE_CONNECT', local.connect)
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await local.close()
  await folder.remove()
})

const conclave = (...words: string[]) => runConclave(words)

const queues = (...words: string[]) => conclave('queues', ...words)
const add = async (...words: string[]) => (await queues('add', ...words)).stdout.trim()

function file(name: string, text: string): string {
  writeFileSync(join(folder.path, name), text)
  return join(folder.path, name)
}

describe('conclave queues', () => {
  test('add stores the options of a task, and result prints its value', async () => {
    const words = ['later', 'echo', '-i', '{"a":1}', '--delay', '1d', '--order-key', 'o', '--dedup-key', 'd']
    const id = await add(...words, '--max-losses', '2')
    expect(JSON.parse((await queues('task', id, '--json')).stdout)).toMatchObject({
      options: { maxLosses: 2 },
    })
    expect(await queues('add', ...words)).toEqual({
      code: 0,
      stdout: `${id}\n`,
      stderr: 'Added 0 tasks to later, and dropped 1 duplicate.\n',
    })
    expect((await queues('tasks', 'later', '--state', 'delayed')).stdout).toMatch(
      /echo +delayed .* o +\{"a":1\}/,
    )
    expect(await queues('result', id, '--timeout', '10ms')).toMatchObject({ code: 124, stdout: '' })
    await local.skip(DAY)
    expect(await queues('result', id)).toEqual({ code: 0, stdout: '{"a":1}\n', stderr: '' })
  })

  test('a task expires, also from a schedule, and each view says so', async () => {
    await queues('pause', 'codes')
    const id = await add(
      'codes',
      'echo',
      '-i',
      '1',
      '--expires-in',
      '5min',
      '--expires-at',
      '2999-01-31T09:00',
    )
    expect((await queues('task', id)).stdout).toMatch(/expires +\d/)
    await conclave(
      'schedules',
      'set',
      'code',
      '0 3 * * *',
      'echo',
      '--queue',
      'codes',
      '--expires-in',
      '5min',
    )
    await conclave('schedules', 'run-now', 'code')
    await conclave('schedules', 'remove', 'code')
    await local.skip(DAY)
    expect((await queues('tasks', 'codes', '--state', 'failed')).stdout).toContain('TaskExpiredError')
    expect((await queues('show', 'codes')).stdout).toMatch(
      /usable slots +\d[^]*expired +2 of the failed tasks/,
    )
  })

  test('configure names a failure task, and resets it', async () => {
    await queues('configure', 'watched', '--failure-task', 'echo', '--failure-queue', 'alerts')
    expect((await queues('show', 'watched')).stdout).toMatch(/failure task +echo in alerts/)
    const alone = await queues('configure', 'watched', '--failure-queue', 'alerts')
    expect(alone.stderr).toContain('--failure-queue needs --failure-task')
    await queues('configure', 'watched', '--reset', 'failure-task')
    expect((await queues('show', 'watched')).stdout).not.toContain('failure task')
  })

  test('add takes inputs and keys from a table, and tasks pages through them', async () => {
    const rows = Array.from({ length: 1_002 }, (_, i) => `c${i},${i}`)
    await queues('pause', 'table')
    const from = file('rows.csv', `customer,n\n${rows.join('\n')}\n`)
    const ids = (await add('table', 'echo', '--from', from, '--key-field', 'customer')).split('\n')
    const { stdout, stderr } = await queues('tasks', 'table', '--limit', '1001', '--json')
    const listed = JSON.parse(stdout) as { id: string }[]
    expect(listed.map(({ id }) => id)).toEqual(ids.slice(0, -1))
    expect(listed[7]).toMatchObject({ key: 'c7', input: { customer: 'c7' } })
    expect(stderr).toContain('more than 1,001 open tasks')
  })

  test.each([
    ['1\n2\nthree\n', [], /line 3/],
    ['{"k":1}\n{}\n', ['--order-key-field', 'k'], /input 2 has no text or number in its field 'k'/],
    [`{"k":"${'x'.repeat(600)}"}\n`, ['--key-field', 'k'], /input 1: key is/],
    ['1\n2\n', ['--dedup-key', 'k'], /only one of the 2 inputs would run/],
  ])('add refuses bad list %#, and adds nothing', async (text, flags, stderr) => {
    const outcome = await queues('add', 'refused', 'echo', '--from', file('bad.ndjson', text), ...flags)
    expect(outcome).toMatchObject({ code: 2, stdout: '', stderr: expect.stringMatching(stderr) as string })
    expect(await queues('show', 'refused')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("there is no queue 'refused'") as string,
    })
  })

  test('--wait prints results in order, and a failure becomes a dead letter', async () => {
    const outcome = await queues('add', 'dead', 'flaky', '--from', file('n.json', '[2, 9, 1, 8]'), '--wait')
    expect(outcome).toMatchObject({ code: 1, stdout: '2\n1\n' })
    const id = /^Task (\S+) has failed: Error: attempt 3 is too early$/m.exec(outcome.stderr)![1]!
    expect((await queues('dead', 'dead')).stdout).toMatch(/flaky +3 .* 9 +Error: attempt 3 is too early/)
    expect((await conclave('status')).stdout).toContain('  dead  2 dead letters\n')
    await queues('pause', 'dead')
    expect((await queues('retry', id)).stderr).toBe(`Task ${id} runs again.\n`)
    expect((await queues('discard', id)).stderr).toBe(`Nothing has changed: task ${id} is no dead letter.\n`)
    expect((await queues('discard', '--all', 'dead')).stderr).toBe('Removed 1 dead letter of dead.\n')
    expect((await queues('cancel', id)).stderr).toBe(`Task ${id} is cancelled.\n`)
    expect(await queues('result', id)).toEqual({
      code: 1,
      stdout: '',
      stderr: `Task ${id} was cancelled.\n`,
    })
  })

  test('task draws the steps of a flow and of its child, and send lets it go on', async () => {
    const id = await add('flows', 'flow', '-i', 'null')
    await local.skip(DAY)
    const rows = (await queues('task', id)).stdout.split('\n').slice(-5, -1)
    expect(rows).toEqual(
      [
        / first +step +succeeded +"one"$/,
        / 1 d {2}child +child nap 0-\d+ +succeeded +2$/,
        / 1 d {4}nap +sleep +succeeded$/,
        /^ *\+1 d +approved +event +pending +until \d{4}-/,
      ].map(row => expect.stringMatching(row) as string),
    )
    expect(await queues('send', id, 'approved', '-i', '"yes"')).toMatchObject({ code: 0 })
    await local.skip(DAY)
    expect((await queues('result', id)).stdout).toBe('["one",2,"yes"]\n')
  })

  test('tasks lists outcomes, and a large value shows its size', async () => {
    const large = JSON.stringify('x'.repeat(300 * 1024))
    const listed = async (state: string) => (await queues('tasks', 'ends', '--state', state)).stdout
    const id = await add('ends', 'echo', '-i', large, '--delay', '1d')
    expect(await listed('delayed')).toContain('(300 KiB)\n')
    expect((await queues('task', id)).stdout).toMatch(/^input +\(300 KiB\)$/m)
    expect((await queues('input', id)).stdout === `${large}\n`).toBe(true)
    await queues('cancel', id)
    expect(await queues('input', id)).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('its input is no longer kept'),
    })
    expect(await listed('cancelled')).toMatch(new RegExp(`^${id} +echo +0 +\\d{4}-`, 'm'))
    for (const input of ['"small"', large]) await add('ends', 'echo', '-i', input, '--wait')
    const succeeded = await listed('succeeded')
    expect(succeeded).toMatch(/RESULT\n.* "small"\n.* \(300 KiB\)\n$/)
    const largeId = /^(\S+) .*KiB/m.exec(succeeded)![1]!
    expect((await queues('task', largeId)).stdout).toMatch(/^result +\(300 KiB\)\n +'conclave queues result/m)
    expect((await queues('tasks', 'ends', '--state', 'failed')).stderr).toContain('become dead letters')
    await local.cluster.queue('ends').configure({ deadLetterMs: 0 })
    await add('ends', 'flaky', '-i', '9', '--wait')
    expect(await listed('failed')).toMatch(/flaky +3 .* Error: attempt 3 is too early/)
  })

  test('the timeline shows the size of a large event', async () => {
    const id = await add('large-events', 'flow', '-i', 'null')
    await queues('send', id, 'approved', '-i', JSON.stringify('x'.repeat(300 * 1024)))
    await local.skip(DAY)
    expect((await queues('task', id)).stdout).toMatch(/approved +event +succeeded +\(300 KiB\)$/m)
    await queues('cancel', id)
  })

  test('configure changes and resets settings, and warns of a new name', async () => {
    const { stderr } = await queues('configure', 'limits', '--concurrency', '2', '--key-rate', '10/min')
    expect(stderr).toContain("Warning: the queue 'limits' is new")
    expect(await queues('configure', 'limits', '--reset', 'concurrency')).toMatchObject({
      stderr: 'Queue limits has its new settings.\n',
    })
    const { stdout } = await queues('show', 'limits')
    expect(stdout).toMatch(/^key rate +10 in 1 min$/m)
    expect(stdout).not.toContain('concurrency')
    expect((await conclave('complete', '--', 'queues', 'retry', '--all', 'lim')).stdout).toBe('limits\n')
  })

  test("status and list explain a stall, and users' text stays text", async () => {
    const name = 'stalled\u202e'
    const id = await add(name, 'no\u001b[2J', '-i', '"\\u001b[2J\\u009b"', '--key', '\u001b]0;x\u0007')
    await eventually(async () => (await local.cluster.queue(name).stats()).tasks[0]?.stalled)
    const outputs = [await conclave('status'), await queues('list'), await queues('show', name)]
    for (const { stdout, stderr } of outputs) expect(stdout + stderr).toContain('no node has the task')
    outputs.push(await queues('tasks', name), await queues('task', id))
    for (const { stdout, stderr } of outputs)
      expect((stdout + stderr).replaceAll('\n', '')).not.toMatch(/[\p{Cc}\u202e]/u)
    await queues('cancel', id)
    expect((await local.cluster.queue(name).stats()).tasks[0]?.stalled).toBeUndefined()
  })

  test('each view says why a task waits and until when, and end-waits ends that', async () => {
    await using cluster = await connectCluster({ connect: local.connect })
    const queue = cluster.queue('throttled')
    let calls = 0
    await using _ = await queue.work(
      {
        sync() {
          if (++calls === 1) throw new RetryLaterError({ delayMs: 20 * DAY, scope: 'queue' })
        },
      },
      { lead: false },
    )
    await queues('configure', 'throttled', '--names-take-turns')
    await queue.add('sync', 1)
    await queue.drained()
    const task = await queue.add('sync', 2)
    for (const words of ['status', 'queues list', 'queues show throttled', `queues task ${task.id}`]) {
      const { stdout, stderr } = await conclave(...words.split(' '))
      expect(stdout + stderr).toMatch(/a RetryLaterError has stopped the queue \(until \S+Z\)/)
    }
    expect((await queues('tasks', 'throttled')).stdout).toMatch(/waiting .*Z +\S+Z +retryLater/)
    expect((await queues('end-waits', 'throttled')).stderr).toContain('released 1 delayed task.')
    await task.result()
    expect((await queues('show', 'throttled')).stdout).toMatch(/names +take turns/)
  })

  test('an own id names a task, which change, run-now and retry act on', async () => {
    const says = async (...words: string[]) => (await queues(...words)).stderr
    const id = await add(
      'own',
      'flaky',
      '-i',
      '5',
      '--id',
      'a/1',
      '--at',
      '2100-01-01T00:00Z',
      '--attempts',
      '1',
    )
    expect(await add('own', 'echo', '-i', '{"n":"a/1"}', '--id-field', 'n')).toBe(id)
    expect(await says('change', 'own/a/1', '--delay', '2h', '--priority', '3', '-i', '4')).toBe(
      'Task own/a/1 is changed.\n',
    )
    expect(await local.cluster.task(id).info()).toMatchObject({ state: 'delayed', priority: 3, input: 4 })
    expect((await queues('task', 'own/a/1')).stdout).toMatch(/own id +a\/1\n[^]*priority +3\n/)
    expect(await says('run-now', 'own/a/1')).toBe('Task own/a/1 is due now.\n')
    expect(await queues('result', 'own/a/1')).toMatchObject({ code: 1 })
    expect(await says('retry', id, '--from-step', 'pay')).toContain("it has no step 'pay'")
    expect(await says('retry', id, '--input', '1')).toBe(`Task ${id} runs again.\n`)
    expect((await queues('result', 'own/a/1')).stdout).toBe('1\n')
    expect(await says('change', id, '--at', '2100-01-01T00:00Z')).toContain('runs, or has ended')
    expect(await says('change', id)).toContain('name a change')
    expect(await says('add', 'own', 'echo', '-i', '1', '-i', '2', '--id', 'b')).toContain('use --id-field')
  })

  test('--all takes a filter, and empty and remove clear a queue', async () => {
    const says = async (...words: string[]) => (await queues(...words)).stderr
    await add('bulk', 'flaky', '-i', '2', '-i', '2', '-i', '2', '--attempts', '1', '--key', 'a')
    await add('bulk', 'flaky', '-i', '2', '--attempts', '1', '--key', 'b')
    await local.cluster.queue('bulk').drained()
    await queues('pause', 'bulk')
    const all = ['--all', 'bulk']
    expect(await says('retry', ...all, '--error', 'too early', '--dry-run')).toBe(
      'Would retry 4 dead letters of bulk.\n',
    )
    expect(await says('retry', ...all, '--key', 'a', '--spread', '3d')).toBe(
      'Retried 3 dead letters of bulk.\n',
    )
    expect(await says('cancel', ...all, '--state', 'waiting')).toBe('Cancelled 1 task of bulk.\n')
    expect(await says('run-now', ...all)).toBe('Released 2 delayed tasks of bulk.\n')
    expect(await says('discard', ...all, '--task', 'echo')).toBe('Removed 0 dead letters of bulk.\n')
    expect(await says('cancel', '1-1', '--dry-run')).toContain('--dry-run needs --all')
    expect(await says('remove', 'bulk', '--dry-run')).toBe('Would remove the queue bulk, with 3 tasks.\n')
    expect(await says('empty', 'bulk')).toBe('Emptied the queue bulk, with 3 tasks.\n')
    expect(await says('remove', 'bulk')).toBe('Removed the queue bulk, with 0 tasks.\n')
    expect(await says('remove', 'bulk')).toContain("there is no queue 'bulk'")
    const { stdout } = await queues('tasks', 'bulk', '--state', 'cancelled', '--json')
    expect(JSON.parse(stdout)).toHaveLength(3)
    expect(await says('tasks', 'bulk')).toContain("there is no queue 'bulk'")
    expect(await says('tasks', 'blk', '--state', 'cancelled')).toContain("there is no queue 'blk'")
    expect(await says('remove-task', ...all, '--state', 'cancelled')).toBe('Removed 3 tasks of bulk.\n')
    expect(await says('remove-task', ...all)).toContain("there is no queue 'bulk'")
  })

  test('remove-task frees an own id, and so do a retention of 0 and a limit', async () => {
    const queue = local.cluster.queue('brief')
    await add('brief', 'echo', '-i', '1', '--id', 'a', '--delay', '1h', '--dead-letter-time', '2s')
    expect((await queue.task('a').info()).options).toMatchObject({ deadLetterMs: 2_000 })
    expect((await queues('remove-task', 'brief/a')).stderr).toBe('Task brief/a is removed.\n')
    const waited = await queues('add', 'brief', 'echo', '-i', '2', '--id', 'a', '--retention', '0', '--wait')
    expect(waited.stdout).toBe('2\n')
    expect((await queues('remove-task', 'brief/a')).stderr).toContain('task brief/a does not exist')
    await queues('configure', 'brief', '--max-outcomes', '5', '--max-dead-letters', '7')
    expect((await queues('show', 'brief')).stdout).toMatch(/max outcomes +5\n[^]*max dead letters +7\n/)
  })

  test('a stranger learns that the cluster needs its password', async () => {
    const auth = [{ scheme: 'digest', auth: 'owner:password' }]
    await using owner = await connectCluster({ connect: local.connect, cluster: 'secured', auth })
    await owner.queue('q').add('echo', 1)
    for (const words of [['queues', 'list'], ['queues', 'task', '1-1'], ['queues', 'pause', 'q'], ['status']])
      expect(await conclave(...words, '--cluster', 'secured')).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('/conclave/secured belongs to other identities') as string,
      })
  })

  test('looking creates no queues, and status does not wait for a missing leader', async () => {
    const { zk } = local.cluster
    const other = ['--cluster', 'other']
    await zk.ensurePath('/conclave/other')
    for (const words of [['list'], ['show', 'q'], ['dead', 'q'], ['task', '1-1'], ['result', '1-1']])
      await queues(...words, ...other)
    expect((await conclave('status', ...other)).stdout).not.toContain('queues')
    expect(await zk.exists('/conclave/other/queues')).toBeNull()
    expect(await queues('add', 'q', 'echo', '-i', '1', ...other)).toMatchObject({ code: 0 })
    expect((await conclave('status', ...other)).stdout).toContain(
      'queues   unknown, because no leader answers',
    )
  })
})
