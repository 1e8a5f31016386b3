// @module-tag ci

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { serveProbes, type Endpoint } from '@conclave/core'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
// oxlint-disable-next-line no-restricted-imports -- the command line runs this check only under systemd
import { quorumCheckOf } from '../../packages/cli/src/systemd/restart-if-frozen.ts'
import { root } from '../architecture/repository.ts'

const PROGRAM = `
import { spawn } from 'node:child_process'
import { roleInShippedUnit, startFreezeWatcher } from '@conclave/core'
startFreezeWatcher({ what: 'the program', checkIntervalMs: 100, obstacleCommand: JSON.parse(process.argv[1]) })
process.on('SIGWINCH', () => spawn('sh', ['-c', 'trap "echo resigned; exit" TERM; echo serves; sleep 600'], { stdio: 'inherit', detached: true }))
process.on('SIGUSR2', () => { for (;;); })
setInterval(() => console.log('role', roleInShippedUnit()), 50)
`

const childrenOf = (pid: number): number[] =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)

async function watched(obstacleCommand: readonly string[] = []) {
  const args = ['--input-type=module', '-e', PROGRAM, JSON.stringify(obstacleCommand)]
  const program = new TestProcess(process.execPath, args, { cwd: root })
  onTestFinished(async () => void (await program.kill()))
  await eventually(() => program.stdout.includes('role undefined'))
  return { program, watcher: childrenOf(program.pid)[0]! }
}

/** Lasts as long as a watcher needs to kill a frozen program. */
async function outlastLimit(): Promise<void> {
  const { program } = await watched()
  program.signal('SIGSTOP')
  await program.ended
}

test.each(['SIGSTOP', 'SIGUSR2'] as const)(
  'freeze watcher - kills a program that %s freezes',
  async signal => {
    const { program } = await watched()
    program.signal('SIGWINCH')
    await eventually(() => program.stdout.includes('serves'))
    program.signal(signal)
    expect(await program.ended).toMatchObject({ signal: 'SIGKILL' })
    expect(program.stderr).toContain('the program is frozen; killing it')
    expect(program.stdout).toContain('resigned')
  },
)

test('freeze watcher - spares a program that runs, or is suspended together with it', async () => {
  const [running, suspended] = await Promise.all([watched(), watched()])
  const pids = [-suspended.watcher, suspended.program.pid]
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  await outlastLimit()
  for (const pid of pids) process.kill(pid, 'SIGCONT')
  await outlastLimit()
  for (const { program } of [running, suspended])
    expect([program.isRunning, program.stderr]).toEqual([true, ''])
})

test('freeze watcher - is replaced if it dies, and exits after its program', async () => {
  const { program, watcher } = await watched()
  process.kill(-watcher, 'SIGKILL')
  await eventually(() => childrenOf(program.pid).some(pid => pid !== watcher))
  const [next] = childrenOf(program.pid)
  await program.kill()
  await eventually(() => {
    try {
      return readFileSync(`/proc/${next}/cmdline`, 'utf8') === ''
    } catch {
      return true
    }
  })
})

const FOLLOWING = 'zk_server_state\tfollower\n'
const leading = (followers: number) => `zk_server_state\tleader\nzk_synced_followers\t${followers}\n`

test.each([
  ['both other hubs are ready', [true, false], FOLLOWING, [true, true], FOLLOWING],
  ['its server is outside the quorum', [false, false], FOLLOWING, [false, false], 'not currently serving'],
  ['its server leads both others', [true, false], leading(1), [true, false], leading(2)],
])(
  'freeze watcher - spares a hub whose server the quorum may need, until %s',
  async (_, ready, figures, readyLater, figuresLater) => {
    const otherHubs: Endpoint[] = []
    for (const index of [0, 1]) {
      const probes = await serveProbes({ host: '127.0.0.1', port: 0 }, { isReady: () => ready[index]! })
      onTestFinished(() => probes.close())
      otherHubs.push(probes.endpoint)
    }
    const zooKeeper = createServer(socket =>
      socket
        .on('error', () => {})
        .resume()
        .end(figures),
    ).listen(0, '127.0.0.1')
    await once(zooKeeper, 'listening')
    onTestFinished(() => void zooKeeper.close())
    const server = { host: '127.0.0.1', port: zooKeeper.address().port }
    const { program } = await watched(quorumCheckOf({ server, otherHubs }))
    program.signal('SIGSTOP')
    await eventually(() => program.stderr.includes(`:${otherHubs[ready.indexOf(false)]!.port} is not ready`))
    await outlastLimit()
    expect([program.isRunning, program.stderr.match(/must wait/g)!.length]).toEqual([true, 1])
    ready = readyLater
    figures = figuresLater
    expect(await program.ended).toMatchObject({ signal: 'SIGKILL' })
  },
)

test('freeze watcher - a check that fails kills nothing', async () => {
  const { program } = await watched(['false'])
  program.signal('SIGSTOP')
  await eventually(() => program.stderr.includes('must wait: the check before it has failed'))
  expect(program.isRunning).toBe(true)
})
