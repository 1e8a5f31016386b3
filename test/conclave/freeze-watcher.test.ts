// @module-tag ci

import { readFileSync } from 'node:fs'
import { serveProbes, type Endpoint } from '@conclave/core'
import { eventually, TestProcess } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
// oxlint-disable-next-line no-restricted-imports -- the command line runs this check only under systemd
import { quorumCheckOf } from '../../packages/conclave/src/cli/systemd/restart-if-frozen.ts'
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

test.each([
  ['both other hubs are ready', true],
  ['no other hub is ready', false],
])('freeze watcher - spares a hub whose server the quorum may need, until %s', async (_, isReady) => {
  const ready = [true, false]
  const others: Endpoint[] = []
  for (const index of [0, 1]) {
    const probes = await serveProbes({ host: '127.0.0.1', port: 0 }, { isReady: () => ready[index]! })
    onTestFinished(() => probes.close())
    others.push(probes.endpoint)
  }
  const { program } = await watched(quorumCheckOf(others))
  program.signal('SIGSTOP')
  await eventually(() => program.stderr.includes(`because the hub 127.0.0.1:${others[1]!.port} is not ready`))
  await outlastLimit()
  expect([program.isRunning, program.stderr.match(/must wait/g)!.length]).toEqual([true, 1])
  ready.fill(isReady)
  expect(await program.ended).toMatchObject({ signal: 'SIGKILL' })
})
