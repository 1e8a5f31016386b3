import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isStillRunning } from '@conclave/core'
import { eventually, killAtExit, TemporaryFolder } from '@conclave/testing'
import { ZooKeeper } from 'conclave'
import { afterEach, beforeEach, expect } from 'vitest'
import { LONG_SESSION } from '../../support/engines.ts'
import { runConclave, type Ended } from '../../support/conclave.ts'

export let folder: TemporaryFolder
export const path = (name: string): string => join(folder.path, name)
export const read = (name: string): string => readFileSync(path(name), 'utf8')

/** The servers that commands have started in the background. */
const started: { readonly pid: number; readonly forget: () => void }[] = []

export function endWithTest(pid: number): void {
  started.push({ pid, forget: killAtExit(pid) })
}

/** Runs a command of `conclave server` to its end. If it starts a server, the server ends with the test. */
export async function server(...args: string[]): Promise<Ended> {
  const ended = await runConclave(['server', ...args], { cwd: folder.path })
  const pid = /^Started process (\d+)/m.exec(ended.stderr)?.[1]
  if (pid !== undefined) endWithTest(Number(pid))
  return ended
}

interface Address {
  readonly pid: number
  readonly host: string
  readonly port: number
}

export async function statusOf(...args: string[]): Promise<Address & { readonly state: string }> {
  return JSON.parse((await server('status', '--json', ...args)).stdout) as Address & {
    readonly state: string
  }
}

/** Reads the server's own file, which is much faster than a command. */
export function addressOf(dataDir: string): Address {
  return JSON.parse(read(`${dataDir}/conclave-server.json`)) as Address
}

/** The session must survive a restart of the server. */
export function connect(dataDir: string): Promise<ZooKeeper> {
  const { host, port } = addressOf(dataDir)
  return ZooKeeper.connect(`${host}:${port}`, LONG_SESSION)
}

/** The warning for each port that accepts connections without TLS. */
export const OPEN =
  'As with Apache ZooKeeper, everybody who reaches this port can connect: only access lists protect the data.\n'

/** Zombies count as dead: their parent has not waited for them yet. */
export function isAlive(pid: number): boolean {
  return isStillRunning({ pid })
}

/** The command must have failed with this exit code and one sentence. */
export function expectFailure({ code, stdout, stderr }: Ended, expected: number, sentence: RegExp): void {
  expect({ code, stdout, lines: stderr.trimEnd().split('\n').length }).toEqual({
    code: expected,
    stdout: '',
    lines: 1,
  })
  expect(stderr).toMatch(sentence)
}

/** Gives each test of the file its own folder, and ends its servers. */
export function useServerFolder(): void {
  beforeEach(() => {
    folder = new TemporaryFolder()
  })
  afterEach(async () => {
    for (const { pid, forget } of started.splice(0)) {
      if (isAlive(pid)) process.kill(pid, 'SIGKILL')
      await eventually(() => !isAlive(pid), { what: 'the end of the server' })
      forget()
    }
    await folder.remove()
  })
}
