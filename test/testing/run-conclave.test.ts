import { inMemoryServer, leakGuard, temporaryFolder } from '@conclave/testing'
import { beforeAll, expect, test } from 'vitest'
import { BIN, runConclave, runProcess, type RunOptions } from '../support/conclave.ts'

let connect: string

beforeAll(async () => {
  const server = await inMemoryServer()
  connect = server.connectString
  return () => server.close()
})

/** Runs a command whose editor prints the command's process ID, working folder and `MARK` variable. */
async function probe({ cwd, env }: RunOptions = {}, flags: readonly string[] = []) {
  const VISUAL = `printf '%s\\n' "$PPID" "$(pwd -P)" "$MARK"`
  const { stdout } = await runConclave([...flags, 'zk', '-c', connect, 'edit', '/'], {
    cwd,
    env: { ...env, VISUAL },
  })
  const [pid, folder, mark] = stdout.split('\n')
  return { pid, folder, mark }
}

test('runConclave - reuses a process, but not its variables or its working folder', async () => {
  await using folder = temporaryFolder()
  const expectNoLeaks = leakGuard()
  const first = await probe({ cwd: folder.path, env: { MARK: 'first' } })
  expect(first).toMatchObject({ folder: folder.path, mark: 'first' })
  const next = await Promise.all([probe(), probe()])
  expect(next).toContainEqual({ pid: first.pid, folder: process.cwd(), mark: '' })
  expect(next[0].pid).not.toBe(next[1].pid)
  await expectNoLeaks()
})

test('runConclave - ends a process whose console a command has replaced', async () => {
  const { pid } = await probe({}, ['--log-format', 'json'])
  expect(() => process.kill(Number(pid), 0)).toThrow('ESRCH')
})

test.each(['/', '/missing'])('runConclave - zk ls %s has the same result as in a new process', async path => {
  const args = ['zk', '-c', connect, 'ls', path]
  expect(await runConclave(args)).toEqual(await runProcess([process.execPath, BIN, ...args]))
})
