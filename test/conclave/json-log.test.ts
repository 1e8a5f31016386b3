import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, TemporaryFolder, type TestProcess } from '@conclave/testing'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { startConclave } from '../support/conclave.ts'

const tasks = fileURLToPath(new URL('./support/noisy-tasks.js', import.meta.url))
const AWKWARD = 'two\nlines "}\n{"level":"error"} \u001b[31m \u2028'

let connect: string

beforeAll(async () => {
  const server = await EmbeddedServerProcess.start()
  connect = server.connectString
  return () => server.close()
})

function start(args: string[], env: Record<string, string> = {}): TestProcess {
  const command = startConclave(args, {
    env: { CONCLAVE_CONNECT: connect, ...env },
  })
  onTestFinished(async () => void (await command.terminate()))
  return command
}

/** Ends the command, and checks that all of its output is entries. */
async function entriesOf(command: TestProcess): Promise<unknown[]> {
  await command.terminate()
  expect(command.stdout).toBe('')
  expect(command.stderr).not.toContain('\u001b')
  const entries = command.stderr
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as unknown)
  const shape = {
    time: expect.any(String),
    level: expect.stringMatching(/^(info|warn|error)$/),
    message: expect.any(String),
  }
  for (const entry of entries) expect(entry).toMatchObject(shape)
  return entries
}

test.each([['join'], ['up', '--nodes', '1']])(
  '%s - it logs what tasks print, with the job and the task',
  async (...args) => {
    const name = args[0]!
    const command = start([...args, '--cluster', name, '--tasks', tasks, '--log-format', 'json'])
    await eventually(() => command.stderr.includes('Ctrl-C'))
    await using cluster = await connectCluster({ connect, cluster: name })
    const job = await cluster.submit('prints', [AWKWARD], { attempts: 1 })
    for await (const _ of job.outcomes());
    await eventually(() => command.stderr.includes('"bytes"'))
    const entries = await entriesOf(command)
    const author = {
      jobId: job.id,
      task: expect.stringContaining('prints'),
      index: 0,
      attempt: 1,
      workerId: expect.any(String),
    }
    expect(entries).toContainEqual(expect.objectContaining({ message: 'loading', stream: 'stdout' }))
    expect(entries).toContainEqual(expect.objectContaining({ message: AWKWARD, stream: 'stdout', ...author }))
    expect(entries).toContainEqual(expect.objectContaining({ message: 'bytes', stream: 'stderr', ...author }))
    expect(entries).toContainEqual(
      expect.objectContaining({ level: 'warn', message: 'an attempt has failed' }),
    )
  },
)

test('server - the environment chooses the format', async () => {
  const folder = new TemporaryFolder()
  onTestFinished(() => folder.remove())
  const command = start(['server', '--data-dir', join(folder.path, 'data'), '--port', '0'], {
    CONCLAVE_LOG_FORMAT: 'json',
  })
  await eventually(() => command.stderr.includes('Ctrl-C'))
  expect(await entriesOf(command)).toContainEqual(expect.objectContaining({ message: 'serving' }))
})

test('dashboard - the log contains its address, but no token', async () => {
  await using _ = await joinCluster({ connect })
  const command = start(['dashboard', '--log-format', 'json'], {
    CONCLAVE_DASHBOARD_TOKEN: 'Jq7xT2mWv9KpL4zRb8NcY5hD',
  })
  await eventually(() => command.stderr.includes('The dashboard is at'))
  expect(await entriesOf(command)).toContainEqual(
    expect.objectContaining({ url: expect.stringMatching(/^http:/) }),
  )
  expect(command.stderr).not.toContain('Jq7xT2mWv9KpL4zRb8NcY5hD')
})

test.each([
  ['--tasks', 'none.js'],
  ['--slots', '0'],
])('errors - %s %s is one entry', async (...args) => {
  const command = start(['join', ...args, '--log-format', 'json'])
  expect((await command.ended).code).toBe(2)
  expect(await entriesOf(command)).toMatchObject([{ level: 'error', code: 'USAGE' }])
})

test('library - taskOutput needs a logger, and a known value', async () => {
  await expect(joinCluster({ connect, taskOutput: 'log' })).rejects.toThrow('needs a logger')
  await expect(joinCluster({ connect, taskOutput: 'json' as never })).rejects.toThrow(
    "must be 'print' or 'log'",
  )
})
