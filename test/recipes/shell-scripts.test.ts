import {
  EmbeddedServerProcess,
  eventually,
  FaultProxy,
  leakGuard,
  temporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { harmAtRandom } from './random-faults.ts'

/** `npm run test:stress -- locks` starts more scripts for longer. */
const SCRIPTS = Number(process.env['CONCLAVE_PROCESSES'] ?? 6)
const INCREMENTS = Number(process.env['CONCLAVE_INCREMENTS'] ?? 20)
/** With many scripts, a process can wait for the processor for longer than a short session allows. */
const SESSION_TIMEOUT = process.env['CONCLAVE_SESSION_TIMEOUT'] ?? '2s'

const CONCLAVE = join(import.meta.dirname, '../../packages/conclave/bin/conclave.js')

/** Increments the number without any protection of its own. */
const SCRIPT = `
for i in $(seq 5); do
  next=$(($(cat count) + 1))
  sleep 0.01
  echo $next >new && mv new count
  echo "$next $CONCLAVE_FENCING_TOKEN" >>log
done`

test('shell scripts under conclave lock that is killed, stopped and disconnected - no increment is lost', async () => {
  const assertClean = leakGuard()
  await using folder = temporaryFolder()
  const server = await EmbeddedServerProcess.start({ tickTimeMs: 500 })
  const proxy = await FaultProxy.start(server.endpoint)
  for (const name of ['count', 'log']) writeFileSync(join(folder.path, name), name === 'count' ? '0' : '')
  const log = (): number[][] =>
    readFileSync(join(folder.path, 'log'), 'utf8')
      .split('\n')
      .slice(0, -1)
      .map(line => line.split(' ').map(Number))

  const env = { CONCLAVE_CONNECT: proxy.connectString, CONCLAVE_SESSION_TIMEOUT: SESSION_TIMEOUT }
  const args = [CONCLAVE, 'lock', '/count', '--', 'sh', '-c', SCRIPT]
  const commands: TestProcess[] = []
  const codes = new Set<number | null>()
  const isDone = (): boolean => {
    if (commands.filter(each => each.isRunning).length < SCRIPTS) {
      const command = new TestProcess(process.execPath, args, { cwd: folder.path, env })
      commands.push(command)
      void command.ended.then(({ code }) => codes.add(code))
    }
    harmAtRandom(commands, proxy)
    return log().length >= INCREMENTS
  }
  await eventually(isDone, { what: `${INCREMENTS} increments`, timeoutMs: 600_000, everyMs: 20 })
  // 1: no server could be reached. 125: the program had to end with its lease. `null`: the command was killed.
  expect([0, 1, 125, null]).toEqual(expect.arrayContaining([...codes]))
  await Promise.all(commands.map(command => command.kill()))
  await proxy.close()
  await server.close()
  await assertClean()

  const lines = log()
  const numbers = lines.map(([number]) => number)
  expect(numbers).toEqual([...new Set(numbers)].toSorted((a, b) => a! - b!))
  const tokens = lines.map(([, token]) => token)
  expect(tokens).toEqual(tokens.toSorted((a, b) => a! - b!))
})
