// `up --detach` runs the same command again in a session of its own. Until that agent has decided about its start, it passes its
// messages to the waiting command.

import { spawn } from 'node:child_process'
import { closeSync, existsSync, fstatSync, openSync } from 'node:fs'
import { parse } from 'node:path'
import { environmentWithoutOwner, exitCodeOf, type LogLevel } from '@conclave/core'
import { hideWindows } from '@conclave/host/windows/windows-groups'
import { openLog, rotateLog, tailOf } from '@conclave/host/daemon/logs/agent-log'
import { FAILURE_LINES } from '@conclave/host/daemon/control/local-presence'
import { Exit, ExitCode } from '../exit.ts'
import { environmentWithoutFiles } from '../input/env-file.ts'
import { interrupt, interruptSignal } from '../interrupt.ts'
import { onSay, say, sayAt, warn } from '../terminal/output.ts'

/** Marks the detached process, and has the path of its log. */
const LOG_VARIABLE = 'CONCLAVE_DETACHED_LOG'
const MAX_TAIL_BYTES = 64 * 1024

type Report =
  | { readonly type: 'said'; readonly level: LogLevel; readonly line: string }
  | { readonly type: 'output'; readonly text: string }
  | { readonly type: 'lastWarning'; readonly sentence: string }
  | { readonly type: 'decided'; readonly isReady: boolean }

/** Starts this command in the background. Resolves when its replicas are ready, and otherwise throws `Exit`. */
export async function detach(name: string, folder: string): Promise<void> {
  const signal = interruptSignal()
  const { path, file } = openLog(name, folder)
  const offset = fstatSync(file).size
  const child = spawn(process.execPath, [...process.execArgv, ...process.argv.slice(1)], {
    // The agent chooses the release itself, even if this command has moved to the last good one.
    cwd: existsSync(folder) ? folder : parse(folder).root,
    detached: true,
    env: { ...environmentWithoutFiles(environmentWithoutOwner()), [LOG_VARIABLE]: path },
    stdio: ['ignore', file, file, 'ipc'],
    windowsHide: true,
  })
  closeSync(file)
  signal.addEventListener('abort', () => void (child.connected && child.send('interrupt', () => {})))
  const said = new Set<string>()
  const lastWarnings: string[] = []
  let hasOutput = false
  const outcome = await new Promise<boolean | { readonly exitCode: number | null }>((resolve, reject) => {
    child.on('error', reject).on('close', exitCode => resolve({ exitCode }))
    child.on('message', message => {
      const report = message as Report
      if (report.type === 'decided') return resolve(report.isReady)
      if (report.type === 'lastWarning') return void lastWarnings.push(report.sentence)
      if (report.type === 'said') {
        said.add(report.line)
        return sayAt(report.level, report.line)
      }
      hasOutput = true
      process.stderr.write(report.text, 'latin1')
    })
  })
  if (child.connected) child.disconnect()
  child.unref()
  signal.throwIfAborted()
  if (outcome !== true && !hasOutput) showTail(path, offset, said)
  if (typeof outcome === 'boolean')
    say(
      `The agent runs in the background (pid ${child.pid}), and 'conclave down' ends it. Its log is ${path}`,
    )
  else if (outcome.exitCode === 0 || outcome.exitCode === exitCodeOf('SIGTERM'))
    sayAt('error', 'conclave: the agent was ended during its start')
  else if (outcome.exitCode === null)
    sayAt('error', `conclave: the agent was killed during its start; its log is ${path}`)
  lastWarnings.forEach(warn)
  if (outcome !== true) throw new Exit((outcome !== false && outcome.exitCode) || ExitCode.failure)
}

/** The replicas of an unnamed program write straight into the log. */
function showTail(path: string, offset: number, said: ReadonlySet<string>): void {
  const file = openSync(path, 'r')
  const { size } = fstatSync(file)
  const lines = tailOf(file, Math.min(MAX_TAIL_BYTES, size < offset ? size : size - offset))
    .toString()
    .split('\n')
  closeSync(file)
  for (const line of lines.filter(each => each !== '' && !said.has(each)).slice(-FAILURE_LINES))
    process.stderr.write(`${line}\n`)
}

/** The detached agent's view of the command that waits for it. */
export class Caller {
  readonly log: string
  /** See `rotateLog`. */
  readonly onOutput: (bytes: number) => void
  #isWaiting = true

  private constructor(log: string) {
    this.log = log
    this.onOutput = rotateLog(log)
    hideWindows()
    onSay((level, line) => this.#send({ type: 'said', level, line }))
    process.on('message', interrupt)
  }

  /** Returns `undefined` unless `detach` has started this process. */
  static take(): Caller | undefined {
    const log = process.env[LOG_VARIABLE]
    delete process.env[LOG_VARIABLE]
    return log === undefined || process.send === undefined ? undefined : new Caller(log)
  }

  /** `text` has one byte in each character. Without this call, the command shows the end of the log after a failure. */
  showOutput(text: string): void {
    this.#send({ type: 'output', text })
  }

  /** The command prints this after all its other lines. */
  warnLast(sentence: string): void {
    this.#send({ type: 'lastWarning', sentence })
  }

  /** Lets the command end. The agent keeps running. */
  release(isReady: boolean): void {
    this.#send({ type: 'decided', isReady })
    this.#isWaiting = false
  }

  #send(report: Report): void {
    if (this.#isWaiting && process.connected) process.send!(report, undefined, undefined, () => {})
  }
}
