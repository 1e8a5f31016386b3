import { createInterface } from 'node:readline'
import { nodeClock, UsageError, type Timer } from '@conclave/core'
import { standardInput } from '../../../input/standard-input.ts'
import { say, warn } from '../../../terminal/output.ts'
import type { Variables } from '../options.ts'
import { hasWholeToken, MAX_TOKEN_BYTES, parseToken } from './join-token.ts'

/** How long a silent pipe may delay an optional token. `ssh` keeps standard input open without sending anything. */
const PIPE_TIMEOUT_MS = 2_000
/** The prompt reads on for this long after a line, so that the rest of a pasted text does not reach the shell's history. */
const PASTE_GAP_MS = 200

/** Reads a join token from a hidden prompt, or from standard input. Throws `UsageError`. */
export async function requireToken(): Promise<Variables> {
  const text = await (process.stdin.isTTY ? prompt('Join token: ') : readPipe(false))
  if (text.trim() === '')
    throw new UsageError(
      "this command needs the join token: paste it at the prompt, or pass it on standard input; 'conclave hub token' on a hub's machine prints it",
    )
  return parseToken(text)
}

/** Like `requireToken`, but resolves to `undefined` without input. */
export async function readOptionalToken({
  mayPrompt,
}: {
  readonly mayPrompt: boolean
}): Promise<Variables | undefined> {
  if (process.stdin.isTTY && !mayPrompt) return undefined
  const text = await (process.stdin.isTTY
    ? prompt("Join token (empty to keep this hub's token): ")
    : readPipe(true))
  return text.trim() === '' ? undefined : parseToken(text)
}

function prompt(question: string): Promise<string> {
  // An interface without an output echoes nothing.
  const terminal = createInterface({ input: process.stdin, terminal: true, historySize: 0 })
  process.stderr.write(question)
  let text = ''
  let timer: Timer | undefined
  terminal.on('line', line => {
    text += line
    timer?.cancel()
    timer = nodeClock.setTimer(PASTE_GAP_MS, () => terminal.close())
  })
  terminal.on('SIGINT', () => {
    terminal.close()
    process.kill(process.pid, 'SIGINT')
  })
  return new Promise(resolve =>
    terminal.on('close', () => {
      process.stderr.write('\n')
      resolve(text + terminal.line)
    }),
  )
}

function readPipe(isOptional: boolean): Promise<string> {
  const stdin = standardInput()
  return new Promise(resolve => {
    let text = ''
    const finish = (): void => {
      timer.cancel()
      stdin.destroy()
      resolve(text)
    }
    const timer = nodeClock.setTimer(PIPE_TIMEOUT_MS, () => {
      if (!isOptional) return say('Waiting for the join token on standard input.')
      warn(
        `no join token has arrived on standard input within ${PIPE_TIMEOUT_MS / 1_000} s, so this hub keeps its old secret; to wait for a token, pass --wait-for-token`,
      )
      finish()
    })
    stdin.setEncoding('latin1').on('end', finish).on('error', finish)
    stdin.on('data', (chunk: string) => {
      text += chunk
      if (text.length > MAX_TOKEN_BYTES || hasWholeToken(text)) finish()
    })
  })
}
