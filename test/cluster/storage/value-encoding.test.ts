import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { eventually, inMemoryServer, temporaryFolder } from '@conclave/testing'
import { joinCluster } from 'conclave'
import { afterAll, beforeAll, expect, test } from 'vitest'

const tasks = new URL('../support/value-tasks.js', import.meta.url)
const rich = { encoding: 'rich' }
const VALUE = {
  at: new Date(5),
  ids: new Set([1n]),
  bytes: Buffer.from([0, 255]),
  byName: new Map([['a', NaN]]),
}

const folder = temporaryFolder()
let server
let node

beforeAll(async () => {
  server = await inMemoryServer()
  node = await joinCluster({ connect: server.connectString, tasks, slots: 1, valuesFolder: folder.path })
})

afterAll(async () => {
  await node.close()
  await server.close()
  await folder.remove()
})

async function outcomesOf(job) {
  const outcomes = []
  for await (const outcome of job.outcomes({ ordered: true })) outcomes.push(outcome)
  return outcomes
}

test('rich values - arrive intact in jobs, whatever their size', async () => {
  const inputs = [VALUE, undefined, [VALUE, 'x'.repeat(1_000_000)]]
  const job = await node.cluster.submit('echo', inputs, rich)
  expect((await outcomesOf(job)).map(({ value }) => value)).toStrictEqual(inputs)
  const { data } = await node.zk.getData(`/conclave/default/jobs/${job.id}`)
  expect(JSON.parse(String(data))).toMatchObject({ format: 3, encoding: 'rich', state: 'finished' })
})

test.each([false, true])('rich values - arrive intact in calls, durable: %s', async durable => {
  expect(await node.cluster.call('echo', VALUE, { ...rich, durable })).toStrictEqual(VALUE)
})

test('rich values - arrive intact from a schedule, also after a pause', async () => {
  const { cluster } = node
  await cluster.schedule('often', '* * * * * *', 'echo', VALUE, rich)
  await cluster.schedules.pause('often')
  await cluster.schedules.resume('often')
  const jobId = await eventually(async () => (await cluster.schedules.list())[0].lastJobId)
  expect((await cluster.schedules.list())[0].input).toStrictEqual(VALUE)
  await cluster.schedules.remove('often')
  expect((await outcomesOf(await cluster.job(jobId)))[0].value).toStrictEqual(VALUE)
})

test('input that JSON would change - is refused with its field', async () => {
  const { cluster } = node
  const input = { rows: [{ mean: NaN }] }
  const reason = 'input.rows[0].mean is NaN'
  await expect(cluster.submit('echo', [1, input])).rejects.toMatchObject({
    index: 1,
    message: expect.stringContaining(reason),
  })
  await expect(cluster.call('echo', input)).rejects.toThrow(reason)
  await expect(cluster.call('echo', input, { durable: true })).rejects.toThrow(reason)
  await expect(cluster.schedule('never', '0 3 * * *', 'echo', input)).rejects.toThrow(reason)
})

test('result that JSON would change - fails the attempt with its field', async () => {
  const { cluster } = node
  const message = expect.stringContaining('result.seen is an instance of Map')
  const job = await cluster.submit('summary', [1], { attempts: 1 })
  expect(await outcomesOf(job)).toMatchObject([{ status: 'failed', error: { message } }])
  await expect(cluster.call('summary')).rejects.toMatchObject({ message })
  expect(await cluster.call('summary', 1, rich)).toStrictEqual({ seen: new Map([['a', 1]]), mean: NaN })
})

test('types - say in which form a value arrives, and list the names for a misspelt task', () => {
  const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url))
  const flags =
    '--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target esnext --types node'
  const args = [
    pathOf('../../../node_modules/typescript/bin/tsc'),
    ...flags.split(' '),
    pathOf('../support/received-types.ts'),
    pathOf('../support/step-types.ts'),
    pathOf('../support/queue-types.ts'),
    pathOf('../support/service-types.ts'),
    pathOf('../support/definition-types.ts'),
  ]
  const errors = spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout.trim().split('\n')
  expect(errors).toEqual(Array(2).fill(expect.stringMatching(/"rendr".*"remind" \| "render" \| "tidy"/)))
})
