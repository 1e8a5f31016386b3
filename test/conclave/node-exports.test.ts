import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster } from '@conclave/cluster'
import { EmbeddedServerProcess, eventually, temporaryFolder, type TestProcess } from '@conclave/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

const tasks = fileURLToPath(new URL('../cluster/support/tasks.js', import.meta.url))

const EXPORTS = `
import { readFile, rm, writeFile } from 'node:fs/promises'
// Like the connection pool of a real store, this timer keeps the event loop alive.
setInterval(() => {}, 1_000)
export const partitions = { count: 2, run: (partition: number) => writeFile('partitions/' + partition, '') }
export const store = {
  put: (key: string, bytes: Uint8Array) => writeFile('store/' + key, bytes),
  get: (key: string) => readFile('store/' + key),
  delete: (key: string) => rm('store/' + key, { force: true }),
}
`

let server: EmbeddedServerProcess
beforeAll(async () => void (server = await EmbeddedServerProcess.start()))
afterAll(() => server.close())

describe.each([
  { name: 'join', more: [] },
  { name: 'up', more: ['--nodes', '1'] },
])('conclave $name', ({ name, more }) => {
  function start(cwd: string, ...options: string[]): TestProcess {
    writeFileSync(join(cwd, 'exports.mts'), EXPORTS)
    const common = [
      '--connect',
      server.connectString,
      '--cluster',
      name,
      '--slots',
      '1',
      '--values-folder',
      cwd,
    ]
    return startConclave([name, ...more, ...common, ...options], { cwd })
  }

  test('health - status says why a node is idle, until its check passes', async () => {
    await using folder = temporaryFolder()
    const cluster = `--cluster=${name}-health`
    const command = start(folder.path, cluster, '--check=test -e ok', '--check-interval=50ms', '--priority=3')
    await using observer = await connectCluster({
      connect: server.connectString,
      cluster: `${name}-health`,
    })
    const status = async (): Promise<string> => {
      const child = await runConclave(['status', cluster, '--connect', server.connectString])
      return child.stdout
    }
    try {
      await eventually(async () => (await observer.status()).leader !== null)
      const line = 'it gets no tasks, because a health check fails: test ended with exit code 1'
      expect(await status()).toContain(line)
      expect(command.stderr).toContain('Warning: the node takes no tasks, because a health check fails')
      const { children } = await observer.zk.getChildren(`/conclave/${name}-health/election`)
      expect(children).toEqual([expect.stringContaining('-p3-')])
      writeFileSync(join(folder.path, 'ok'), '')
      await eventually(async () => /leader {3}node-\S+ .*\nworkers/.test(await status()))
    } finally {
      await command.terminate()
    }
  })

  test('exports - the node runs the partitions, and puts large results into the store', async () => {
    await using folder = temporaryFolder()
    const filesIn = (part: string): string[] => readdirSync(join(folder.path, part))
    for (const part of ['partitions', 'store']) mkdirSync(join(folder.path, part))
    const command = start(
      folder.path,
      `--tasks=${tasks}`,
      '--partitions=exports.mts#partitions',
      '--value-store=exports.mts#store',
    )
    await eventually(() => command.stderr.includes('Ctrl-C ends it') && filesIn('partitions').length === 2)
    await using cluster = await connectCluster({ connect: server.connectString, cluster: name })
    const job = await cluster.submit('large', [300_000])
    for await (const { value } of job.results()) expect(value).toHaveLength(300_000)
    expect(filesIn('store')).toHaveLength(1)
    command.signal('SIGTERM')
    expect(await command.ended).toEqual({ code: 0, signal: null })
  })

  test('exports - a wrong export gets one sentence', async () => {
    await using folder = temporaryFolder()
    const command = start(folder.path, '--partitions=exports.mts#store')
    expect((await command.ended).code).toBe(2)
    expect(command.stderr).toMatch(/^conclave: exports.mts exports no partitions 'store': .*\n$/)
  })
})
