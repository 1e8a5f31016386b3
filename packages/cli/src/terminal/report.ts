import type { CallFailedError } from '@conclave/cluster'
import { codeOf, exitCodeOf, messageOf, UsageError } from '@conclave/core'
import { CommanderError } from 'commander'
import { logsJson } from '@conclave/host/base/json-log'
import { oneLine } from '@conclave/host/base/wording'
import { Exit, ExitCode } from '../exit.ts'
import { interruptedBy } from '../interrupt.ts'
import { detailsOf } from './describe-error.ts'
import { say, sayAt } from './output.ts'

const NEEDS_WASM = 'this command needs WebAssembly'

const MAX_SENTENCE_CHARS = 2_000

/** Errors with these codes mean that the user gave a wrong command. */
const USAGE_CODES = new Set([
  'USAGE',
  'TASK_MODULE',
  'JOB_INPUT',
  'INVALID_INPUT',
  'DATA_FOLDER',
  'CONFIG_INVALID',
  'TEXT_TOO_LARGE',
])

/** Advice for errors from lower-level packages, which do not know the command line. */
const HINTS: Readonly<Record<string, string>> = {
  CONNECTION_LOSS: 'check that the servers run and that --connect names them',
  SASL_REQUIRED: 'name a file with your credentials by --client-config',
  CLUSTER_HAS_DATA: 'choose another name with --cluster, or pass --force',
  BACKUP_INCOMPLETE:
    "see 'conclave repair --dry-run', or save the rest under another name with --allow-incomplete",
  VALUES_UNREACHABLE: 'try again, or pass --allow-missing-values',
  AUTH_FAILED: 'check the file that --client-config names',
  SYSTEM_ERROR: "its disk may be full; 'conclave doctor' checks that",
}

/** Causes with these codes say more than any hint. */
const EXPLAINING_CAUSES = new Set(['EMBEDDED_SERVER', 'UNANSWERED', 'NO_SASL', 'REFUSED_BY_HUB'])

/** Reports an error in one sentence, with stacks and causes if `verbose`. Returns the exit code. */
export function report(error: unknown, verbose: boolean): number {
  if (error instanceof Exit) return error.exitCode
  if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.ok : ExitCode.usage
  const signal = interruptedBy()
  if (signal !== undefined) return exitCodeOf(signal)
  // A reader that closes the pipe early (`| head`) is not a failure.
  if (codeOf(error) === 'EPIPE') return ExitCode.ok
  const hint = EXPLAINING_CAUSES.has(codeOf(causeOf(error)) ?? '') ? undefined : HINTS[codeOf(error) ?? '']
  const message = `${describe(error, verbose)}${hint === undefined ? '' : `: ${hint}`}`
  const details = codeOf(error) === 'CALL_FAILED' ? detailsOf((error as CallFailedError).error) : []
  const causes = verbose ? causesOf(error).map(cause => `because: ${describe(cause, verbose)}`) : []
  if (logsJson()) sayAt('error', [message, ...details, ...causes].join('\n'), { code: codeOf(error) })
  else {
    sayLines(`conclave: ${message}`)
    details.forEach(say)
    causes.forEach(sayLines)
  }
  const isUsage = error instanceof UsageError || USAGE_CODES.has(codeOf(error) ?? '')
  return isUsage ? ExitCode.usage : ExitCode.failure
}

function describe(error: unknown, verbose: boolean): string {
  return (
    (verbose && error instanceof Error && error.stack) ||
    sentenceOf(explainRuntimeError(error) ?? messageOf(error))
  )
}

/** Makes a message one line. A long message loses its middle, where it quotes the input. */
export function sentenceOf(message: string): string {
  const half = MAX_SENTENCE_CHARS / 2
  return oneLine(
    message.length > MAX_SENTENCE_CHARS ? `${message.slice(0, half)}…${message.slice(-half)}` : message,
  )
}

function sayLines(text: string): void {
  for (const line of text.split('\n')) say(line)
}

function causesOf(error: unknown): unknown[] {
  const cause = causeOf(error)
  return cause === undefined ? [] : [cause, ...causesOf(cause)]
}

function causeOf(error: unknown): unknown {
  return error instanceof Error ? error.cause : undefined
}

/** Explains an error of Node.js itself that can strike any command. Returns `undefined` for all other errors. */
function explainRuntimeError(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined
  if (codeOf(error) === 'ENOENT' && (error as NodeJS.ErrnoException).syscall === 'uv_cwd') {
    const folder = ['the working folder', process.env['PWD']].filter(Boolean).join(' ')
    return `${folder} has been deleted or replaced; enter it again with cd, or go to another folder`
  }
  // V8 gives these errors no code.
  if (error.name === 'ReferenceError' && error.message.startsWith('WebAssembly'))
    return `${NEEDS_WASM}, but Node.js has turned it off; remove --jitless from its flags and from NODE_OPTIONS`
  if (error.name === 'RangeError' && /^WebAssembly.*allocate/.test(error.message))
    return `${NEEDS_WASM}, which cannot reserve its address space; raise 'ulimit -v', or LimitAS under systemd`
  return undefined
}
