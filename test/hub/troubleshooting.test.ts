// @module-tag linux

import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder } from '@conclave/testing'
import { Lock, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { readText, root } from '../architecture/repository.ts'
import { absenceScene } from './support/absence.ts'
import { conclave, start } from './support/command.ts'
import { hubScene } from './support/scene.ts'

/** Runs the section's command that contains this text, and resolves to its output. */
type Run = (command: string, env: Record<string, string>, exitCode?: number) => Promise<string>

const PRELUDE = 'conclave() { "$NODE" "$CLI" "$@"; }'
const SHELL_ENV = {
  NODE: process.execPath,
  CLI: join(root, 'packages/conclave/bin/conclave.js'),
  no_proxy: '*',
}

const SCENARIOS: Record<string, (run: Run) => Promise<void>> = {
  async Troubleshooting(run) {
    await using scene = await hubScene()
    const env = await operatorOf(scene)
    expect(await run('status', env)).toContain('leader')
    expect(await run('doctor', env)).toContain('Checked')
  },

  async "A task doesn't start"(run) {
    await using scene = await hubScene()
    const cluster = await scene.connect()
    const queue = cluster.queue('mails')
    const task = await queue.add('send', null, { id: 'welcome-7' })
    const env = { ...(await operatorOf(scene)), QUEUE: 'mails', TASK: 'mails/welcome-7' }
    const { message } = await eventually(async () =>
      (await task.info()).waits?.find(({ reason }) => reason === 'noWorker'),
    )
    expect(await run('queues task', env, 0)).toContain(message)

    await queue.pause()
    await queue.work({ send: () => 'sent' })
    const { nodeId } = await eventually(async () => (await cluster.status()).workers[0])
    expect(await run('queues show', env, 0)).toContain('paused')
    expect(await run('nodes', env, 0)).toContain(nodeId)
    await run('queues resume', env, 0)
    expect(await task.result()).toBe('sent')
  },

  async 'A task ran twice'(run) {
    await using scene = await hubScene()
    const queue = (await scene.connect()).queue('mails')
    await queue.work((_input, { attempt }) => {
      if (attempt === 1) throw new Error('the mail server hung up')
    })
    const first = await queue.add('send', null, { key: 'ada' })
    const second = await queue.add('send', null, { key: 'ada' })
    await Promise.all([first.result(), second.result()])
    const env = { ...(await operatorOf(scene)), TASK: first.id, KEY: 'ada' }
    expect(await run('queues task', env, 0)).toContain('the mail server hung up')
    const found = await run('queues find', env, 0)
    for (const { id } of [first, second]) expect(found).toContain(id)
  },

  async 'A task is stuck'(run) {
    await using scene = await hubScene()
    const queue = (await scene.connect()).queue('mails')
    let signal: AbortSignal | undefined
    await queue.work((_input, context) => {
      context.log('calling the mail server')
      signal = context.signal
      return new Promise(resolve => context.signal.addEventListener('abort', () => resolve(null)))
    })
    const task = await queue.add('send')
    await eventually(async () => signal !== undefined && (await task.info()).state === 'running')
    const env = { ...(await operatorOf(scene)), TASK: task.id }
    expect(await run('queues task', env, 0)).toContain('running')
    expect(await run('queues logs', env, 0)).toContain('calling the mail server')
    await run('queues cancel', env, 0)
    await eventually(() => signal!.aborted)
  },

  async 'The worker is absent'(run) {
    await using absent = await absenceScene()
    await absent.cutOff()
    const env = { ...absent.env, WORKER: absent.nodeId }
    expect(await run('nodes', env, 0)).toContain('its work moves by')
    expect(await run('doctor', env, 1)).toContain(`process ${absent.pid}`)
    await absent.replace()
    await run('declare-dead', env, 0)
    expect(await absent.second.result()).toBe('moved')
  },

  async 'A lock was lost'(run) {
    await using scene = await hubScene()
    await using zk = await ZooKeeper.connect(scene.url)
    const env = await operatorOf(scene)
    await new Lock(zk, '/deploy').withLock(async () => {
      expect(await run('locks', env, 0)).toMatch(new RegExp(`/deploy[^]*:${process.pid}`))
      expect(await run('doctor', env)).toContain('Checked')
    })
  },

  async 'A replica keeps restarting'(run) {
    await using scene = await hubScene()
    const cluster = await scene.connect()
    const env = await operatorOf(scene)
    const failedStart = await conclave(upArguments('exit 3'), { CONCLAVE_CONNECT: scene.url })
    expect(failedStart.stderr).toContain('exit code 3')

    const broken = join(scene.folder, 'broken')
    await using agent = start(upArguments('until [ -e "$BROKEN" ]; do sleep 0.1; done; exit 0'), {
      CONCLAVE_CONNECT: scene.url,
      BROKEN: broken,
    })
    await eventually(() => agent.stderr.includes('is up'), { timeoutMs: 60_000 })
    writeFileSync(broken, '')
    await eventually(async () => (await cluster.status()).programs?.[0]?.problem, { timeoutMs: 60_000 })
    expect(await run('status', env)).toMatch(/crash loop: .*exit code 0/)
    expect(await run('top programs', env, 0)).toMatch(/restarts[^]*web/i)
  },

  async 'Calls to a service time out'(run) {
    await using scene = await hubScene()
    const env = await operatorOf(scene)
    const shop = (await scene.connect()).service('shop')
    await using server = createServer().listen(0, '127.0.0.1')
    await shop.register(server)
    await expect(shop.lead(() => Promise.reject(new RangeError()))).rejects.toThrow(RangeError)
    await eventually(async () =>
      expect(await run('status', env, 0)).toMatch(/^service {2}shop .*lead\(\) has rejected/m),
    )
  },

  async 'The hub is unreachable'(run) {
    await using folder = temporaryFolder()
    const port = String(await freePort())
    const local = { HUB: `127.0.0.1:${port}`, DATA: join(folder.path, 'data') }
    await using hub = start(['hub', '--data', local.DATA, '--port', port, '--dashboard-port', '0'])
    await eventually(() => hub.stderr.includes('The hub serves'), { timeoutMs: 60_000 })
    const url = (await conclave(['hub', 'secrets', 'add', 'billing', '--data', local.DATA])).stdout
    const pin = new URL(url).searchParams.get('key')!
    await run('curl', local, 0)
    await run('status', { CONCLAVE_CONNECT: url }, 0)
    expect(await run('key show', local, 0)).toContain(pin)
    expect(await run('secrets list', local, 0)).toContain('billing')

    const wrongKey = url.replace(pin, 'A'.repeat(pin.length))
    expect(await run('status', { CONCLAVE_CONNECT: wrongKey })).toMatch(/^conclave: .*key/)
    await conclave(['hub', 'secrets', 'revoke', 'billing', '--data', local.DATA])
    expect(await run('status', { CONCLAVE_CONNECT: url })).toMatch(/^conclave: .*secret/)
  },

  async 'Data is damaged'(run) {
    await using scene = await hubScene()
    const env = await operatorOf(scene)
    await run('doctor', env)
    await run('repair --dry-run', env, 0)
    await run('repair  ', env, 0)
  },

  // The introduction's scenario runs the command. This section only shows its output.
  async 'What doctor checks'() {},
}

const sections = readText('docs/guides/troubleshooting.md')
  .split(/^#+ /m)
  .slice(1)
  .map(text => ({ heading: text.split('\n')[0]!, commands: commandsIn(text) }))

test.for(sections)('troubleshooting - $heading', async ({ heading, commands }) => {
  const pending = new Set(commands)
  await SCENARIOS[heading]!(async (name, env, exitCode) => {
    const command = commands.find(line => line.split('#')[0]!.includes(name))!
    pending.delete(command)
    const { code, output } = await runInShell(command, env)
    if (exitCode !== undefined) expect(code, output).toBe(exitCode)
    return output
  })
  expect([...pending], 'commands that the scenario has not run').toEqual([])
})

function commandsIn(section: string): string[] {
  return [...section.matchAll(/^```sh\n(.*?)\n```$/gms)].flatMap(([, block]) => block!.split('\n'))
}

function runInShell(command: string, env: object): Promise<{ code: unknown; output: string }> {
  const options = { env: { ...process.env, ...SHELL_ENV, ...env } }
  return new Promise(resolve => {
    execFile('sh', ['-uc', `${PRELUDE}\n${command}`], options, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : error.code, output: stdout + stderr }),
    )
  })
}

async function operatorOf(scene: Awaited<ReturnType<typeof hubScene>>) {
  return { CONCLAVE_CONNECT: await scene.hub.addSecret({ name: 'ops', scope: 'operate' }) }
}

function upArguments(script: string): string[] {
  return ['up', '--name', 'web', '-n', '1', '--', 'sh', '-c', script]
}
