import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { connectCluster, joinCluster, type ClusterNode } from '@conclave/cluster'
import { startGateway } from '@conclave/gateway'
import { EmbeddedServerProcess, eventually } from '@conclave/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { runConclave, startConclave } from '../support/conclave.ts'

// What the command line and the HTTP API say about the code of nodes, about waiting jobs, and about failures.

const FAILING = `export function fail() {
  const cause = Object.assign(new Error('refused'), { code: 'ECONNREFUSED', port: 81 })
  throw new TypeError('fetch failed', { cause })
}`
const STORY = '  caused by Error: refused\n    code ECONNREFUSED\n    fields {"port":81}\n'

let server: EmbeddedServerProcess
let clusters = 0

beforeAll(async () => {
  server = await EmbeddedServerProcess.start()
})
afterAll(() => server.close())

/** A folder with these files, and a cluster of its own. */
function project(files: Record<string, string>) {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-code-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text)
  for (const [name, text] of Object.entries(files)) write(name, text)
  const target = { connect: server.connectString, cluster: `code-${++clusters}` }
  const options = { cwd: folder, env: { CONCLAVE_CONNECT: target.connect } }
  return {
    folder,
    write,
    start: (...args: string[]) => startConclave([...args, '--cluster', target.cluster], options),
    conclave: (...args: string[]) => runConclave([...args, '--cluster', target.cluster], options),
    async join(nodeId: string, ...modules: string[]): Promise<ClusterNode> {
      const tasks = modules.map(name => pathToFileURL(join(folder, name)))
      const node = await joinCluster({ ...target, nodeId, tasks, workWhileLeading: false, slots: 1 })
      onTestFinished(() => node.close())
      return node
    },
    async gateway() {
      const cluster = await connectCluster(target)
      const gateway = await startGateway(cluster, { port: 0 })
      onTestFinished(async () => {
        await gateway.close()
        await cluster.close()
      })
      const read = async (path: string, init?: RequestInit): Promise<unknown> =>
        (await fetch(new URL(`/api/v1${path}`, gateway.url), init)).json()
      return { cluster, read }
    },
  }
}

test('code - a changed import is reported for the outdated node alone, whatever other modules nodes have', async () => {
  const {
    join: joinWith,
    write,
    conclave,
    gateway,
  } = project({
    'tasks.mjs': "import { n } from './n.mjs'\nexport const get = () => n",
    'n.mjs': 'export const n = 1',
    'more.mjs': 'export const more = () => 0',
    'inputs.ndjson': '1\n',
  })
  const old = await joinWith('old', 'tasks.mjs')
  write('n.mjs', 'export const n = 2')
  const fresh = await joinWith('fresh', 'tasks.mjs')
  await joinWith('both', 'more.mjs', 'tasks.mjs')
  const warning = /^Warning: old runs other code than \.\/tasks\.mjs and its imports\..*restart it/
  expect((await conclave('call', './tasks.mjs#get')).stderr).toMatch(warning)
  const run = await conclave('run', './tasks.mjs#get', '--from', 'inputs.ndjson', '--envelope')
  expect(run.stderr).toMatch(warning)
  expect(JSON.parse(run.stdout)).toMatchObject({ value: 2, codeVersion: expect.stringMatching(/^\w{8}$/) })

  const mixed = `different versions of tasks: ${fresh.codeVersion} on fresh; ${old.codeVersion} on old (`
  const nodes = await conclave('nodes')
  expect(nodes.stdout).toMatch(new RegExp(`^old .* ${old.codeVersion}$`, 'm'))
  expect(nodes.stderr).toContain(mixed)
  expect((await conclave('status')).stdout).toContain(mixed)
  const { read } = await gateway()
  await eventually(async () =>
    expect(await read('/cluster')).toMatchObject({
      mixedCode: [{ modules: ['tasks'], versions: [{}, {}] }],
    }),
  )

  await old.close()
  expect(await conclave('call', './tasks.mjs#get')).toEqual({ code: 0, stdout: '2\n', stderr: '' })
})

test('waiting - a job that no node can run says why', async () => {
  const {
    join: joinWith,
    conclave,
    start,
    gateway,
  } = project({ 'tasks.mjs': FAILING, 'inputs.ndjson': '1\n' })
  await joinWith('only', 'tasks.mjs')
  const reason = "no node has the task 'typo'; the nodes have tasks#fail"
  const run = start('run', 'typo', '--from', 'inputs.ndjson')
  onTestFinished(async () => void (await run.terminate()))
  await eventually(() => expect(run.stderr).toContain(`The job waits: ${reason}`))
  const { cluster, read } = await gateway()
  const { id } = (await cluster.status()).jobs[0]!
  expect((await conclave('jobs', 'list')).stderr).toBe(`Job ${id} waits: ${reason}\n`)
  expect((await conclave('jobs', 'show', id)).stdout).toContain(reason)
  expect((await conclave('status')).stdout).toContain(`it waits: ${reason}`)
  await eventually(async () => expect(await read(`/jobs/${id}`)).toMatchObject({ stalled: reason }))
})

test('failures - causes, codes and fields reach every reader, and the terminal of the node', async () => {
  const { start, conclave, gateway } = project({ 'tasks.mjs': FAILING, 'inputs.ndjson': '1\n' })
  const node = start('join', '--id', 'only', '--tasks', 'tasks.mjs', '--slots', '100', '--threads', '1')
  onTestFinished(async () => void (await node.terminate()))
  await eventually(() => expect(node.stderr).toContain('only is the leader'))
  expect(JSON.parse((await conclave('nodes', '--json')).stdout)).toMatchObject([{ slots: 100, threads: 1 }])
  expect((await conclave('call', 'fail')).stderr).toContain(`fetch failed\n${STORY}`)
  await eventually(() =>
    expect(node.stderr).toContain(
      'Warning: an attempt has failed: TypeError: fetch failed, caused by Error: refused',
    ),
  )
  expect((await conclave('run', 'fail', '--from', 'inputs.ndjson')).stderr).toContain(
    `fetch failed\n${STORY}`,
  )

  const { cluster, read } = await gateway()
  const job = await cluster.submit('fail', [1, 2], { attempts: 1 })
  for await (const _ of job.outcomes());
  await eventually(async () => expect((await job.record()).state).toBe('finished'))
  expect((await conclave('jobs', 'show', job.id)).stdout).toContain(
    `and 1 other failed: TypeError: fetch failed\n${STORY}`,
  )
  const error = { cause: { code: 'ECONNREFUSED', fields: { port: 81 } } }
  await eventually(async () =>
    expect(await read(`/jobs/${job.id}/failures`)).toMatchObject({ kinds: [error] }),
  )
  const post = { method: 'POST', body: 'null', headers: { 'Content-Type': 'application/json' } }
  expect(await read('/calls/fail', post)).toMatchObject({ status: 502, taskError: error })
})

test.each([
  ['tasks.cjs', "module.exports = Object.fromEntries([['get', () => 1]])"],
  ['tasks.mjs', 'export default { get: () => 1 }'],
])('check - the command finds the functions of %s as a node does', async (name, text) => {
  const { folder } = project({ [name]: text })
  const args = ['run', `./${name}#typo`, '--input', name]
  const command = startConclave(args, { cwd: folder })
  await command.ended
  expect(command.stderr).toContain("has no function 'typo': it exports get\n")
})

test('up --watch - runs the new code after a change, keeps the old code after a mistake, and has --env-file', async () => {
  const { start, write, conclave } = project({
    'tasks.mjs': "import { word } from './word.mjs'\nexport const say = () => `${word} ${process.env.WHO}`",
    'word.mjs': "export const word = 'one'",
    'a.env': 'WHO=nobody',
    'b.env': '\uFEFF# The reader\r\nWHO="the reader"\r\n',
  })
  const files = ['--env-file', 'a.env', '--env-file', 'b.env']
  const up = start('up', '--nodes', '1', '--tasks', 'tasks.mjs', '--watch', ...files)
  onTestFinished(async () => void (await up.terminate()))
  const untilNodes = (count: number) =>
    eventually(() => expect(up.stderr.match(/ is up /g)).toHaveLength(count))
  const answer = async () => (await conclave('call', 'say')).stdout
  await untilNodes(1)
  write('word.mjs', "export const word = 'two")
  await eventually(() => expect(up.stderr).toContain('The nodes keep their code: '))
  expect(await answer()).toContain('one the reader')
  write('word.mjs', "export const word = 'two'")
  await untilNodes(2)
  expect(await answer()).toContain('two the reader')
  expect(up.stderr).not.toContain('ended with exit code')
})
