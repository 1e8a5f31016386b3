import {
  EmbeddedServerProcess,
  eventually,
  FaultProxy,
  leakGuard,
  temporaryFolder,
  TestProcess,
} from '@conclave/testing'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { harmAtRandom } from './random-faults.ts'

/** `npm run test:stress -- locks` starts more processes for longer. */
const PROCESSES = Number(process.env['CONCLAVE_PROCESSES'] ?? 8)
const INCREMENTS = Number(process.env['CONCLAVE_INCREMENTS'] ?? 60)

const PROGRAM = join(import.meta.dirname, 'incrementer.mjs')

interface Increment {
  readonly count: number
  readonly token: bigint
}

test('processes that are killed, stopped and disconnected increment a number - no increment is lost', async () => {
  const assertClean = leakGuard()
  const server = await EmbeddedServerProcess.start({ tickTimeMs: 200 })
  const proxy = await FaultProxy.start(server.endpoint)
  await using folder = temporaryFolder()
  const path = join(folder.path, 'shared')
  const written: Increment[] = []
  let refused = 0
  const processes: TestProcess[] = []
  const start = (): void => {
    const program = new TestProcess(process.execPath, [PROGRAM, proxy.connectString, path, '0.05'])
    processes.push(program)
    const read = (line: string): undefined => {
      const [word, ...numbers] = line.split(' ')
      if (word === 'refused') refused++
      else written.push({ count: Number(numbers[0]), token: BigInt(numbers[1]!) })
    }
    program.line(read).catch(() => {})
  }
  const failures = (): string[] => processes.map(({ stderr }) => stderr).filter(text => text !== '')
  const isDone = (): boolean => {
    if (failures().length > 0) return true
    harmAtRandom(processes, proxy)
    if (processes.filter(each => each.isRunning).length < PROCESSES) start()
    return written.length >= INCREMENTS && refused > 0
  }
  await eventually(isDone, { what: `${INCREMENTS} increments`, timeoutMs: 600_000, everyMs: 20 })

  expect(failures()).toEqual([])

  await Promise.all(processes.map(each => each.kill()))
  await proxy.close()
  await server.close()
  await assertClean()

  // Two processes that had written the same number would have lost an increment.
  written.sort((a, b) => a.count - b.count)
  expect(new Set(written.map(({ count }) => count)).size).toBe(written.length)
  const tokens = written.map(({ token }) => token)
  expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)))
  const [token] = readdirSync(path)
  expect(Number(readFileSync(join(path, token!, 'count')))).toBeGreaterThanOrEqual(written.at(-1)!.count)
})
