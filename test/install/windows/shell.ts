// Runs a user's commands in the working folder, which has an installation of Conclave. It uses only Node.js, so it works on Windows.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
// oxlint-disable-next-line no-restricted-imports -- the installed package has no `eventually` for this file
import { setTimeout } from 'node:timers/promises'

const PROGRAMS = { conclave: 'node_modules/conclave/bin/conclave.js', tsx: 'node_modules/tsx/dist/cli.mjs' }
const PATIENCE_MS = 120_000

export async function until(isTrue: () => unknown, what: () => string): Promise<void> {
  for (let waitedMs = 0; !(await isTrue()); waitedMs += 100) {
    assert.ok(waitedMs < PATIENCE_MS, what())
    await setTimeout(100)
  }
}

export function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** Each test has data of its own, and its processes end with it. */
export function shellOf(context: TestContext) {
  const data = join(process.env['CONCLAVE_TEST_DATA']!, context.name.replaceAll(/\W/g, '').slice(0, 20))
  const started: (() => unknown)[] = []

  /** The first word is `conclave`, `tsx`, or a file for Node.js. */
  function start([program, ...args]: readonly string[], { cwd = process.cwd(), env = {} } = {}) {
    const child = spawn(process.execPath, [PROGRAMS[program!] ?? program, ...args], {
      cwd,
      env: { ...process.env, XDG_DATA_HOME: data, ...env },
    })
    const running = {
      output: '',
      kill: () => child.kill(),
      ended: once(child, 'exit').then(([code]) => code),
      closed: once(child, 'close'),
      async prints(pattern: RegExp) {
        await until(
          () => pattern.test(running.output),
          () => `no ${pattern} in:\n${running.output}`,
        )
        return pattern.exec(running.output)!
      },
    }
    for (const stream of [child.stdout, child.stderr]) stream.on('data', text => (running.output += text))
    started.push(running.kill)
    return running
  }

  async function run(words: readonly string[], { code = 0, ...options } = {}): Promise<string> {
    const program = start(words, options)
    await program.closed
    assert.equal(await program.ended, code, `${words.join(' ')}\n${program.output}`)
    return program.output
  }

  context.after(async () => {
    for (const kill of started) kill()
    await start(['conclave', 'server', 'stop']).ended
  })
  return { data, start, run }
}
