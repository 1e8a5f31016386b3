import { spawn, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { deferred } from '@conclave/core'
import { killAtExit, TestProcess, type TestProcessOptions } from '@conclave/testing'

export const BIN = fileURLToPath(new URL('../../packages/conclave/bin/conclave.js', import.meta.url))
const HOST = fileURLToPath(new URL('./command-host.js', import.meta.url))

/** These commands serve, supervise programs, or start servers that must outlive them. */
const PROCESS_COMMANDS = [
  /^(dashboard|elect|join|lock|run|schedule|up)\b/,
  /^ensemble (adopt|start|up)\b/,
  /^hub\b(?! (init|key|secrets))/,
  /^server\b(?! (status|stop))/,
  /^services (register|serve)\b/,
]
/** Node.js cannot unload a user's module. */
const MODULE_ARGUMENT = /\.[cm]?[jt]sx?(#|$)/
/** A process reads these variables only once. */
const STARTUP_VARIABLE = /^(NODE_|UV_|LD_|LC_|SSL_|OPENSSL_|LANG$|TZ$)/

const hostEnv = { ...process.env }
const idleHosts = new Set<ChildProcess>()

export interface RunOptions extends Pick<TestProcessOptions, 'cwd' | 'env'> {
  /** The standard input. Default: empty. */
  readonly input?: string | Buffer | Iterable<Buffer>
}

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/** Starts a command in a new process, for a test that signals the command or follows its output. */
export function startConclave(args: readonly string[], options: TestProcessOptions = {}): TestProcess {
  return new TestProcess(process.execPath, [BIN, ...args], options)
}

/**
 * Runs a command to its end. Loading the code costs far more than a short command, so such commands reuse a
 * warm process (host). Concurrent commands get different hosts.
 */
export function runConclave(args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const argv = [process.execPath, BIN, ...args]
  const env = { ...process.env, ...options.env }
  const needsNewProcess =
    Boolean(options.input) ||
    PROCESS_COMMANDS.some(command => command.test(args.join(' '))) ||
    args.some(word => MODULE_ARGUMENT.test(word)) ||
    Object.keys({ ...hostEnv, ...env }).some(
      name => STARTUP_VARIABLE.test(name) && env[name] !== hostEnv[name],
    )
  return needsNewProcess ? runProcess(argv, options) : runInHost(argv, resolve(options.cwd ?? '.'), env)
}

/** Runs any program to its end, in a new process. */
export async function runProcess(
  [command, ...args]: readonly string[],
  { cwd, env, input = '' }: RunOptions = {},
): Promise<Ended> {
  const child = spawn(command!, args, { cwd, env: { ...process.env, ...env } })
  endWithTests(child)
  // A command that refuses its input stops reading.
  Readable.from(input).pipe(child.stdin.on('error', () => {}))
  const [[code], stdout, stderr] = await Promise.all([
    once(child, 'close'),
    read(child.stdout),
    read(child.stderr),
  ])
  return { code, stdout, stderr }
}

async function runInHost(argv: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Promise<Ended> {
  const [host = startHost()] = idleHosts
  setIdle(host, false)
  const endMark = randomUUID()
  const ended = deferred<number | null>()
  host.on('message', ended.resolve).on('close', ended.resolve).send({ argv, cwd, env, endMark })
  const [code, stdout, stderr] = await Promise.all([
    ended.promise,
    read(host.stdout!, endMark),
    read(host.stderr!, endMark),
  ])
  host.off('message', ended.resolve).off('close', ended.resolve)
  if (host.connected) setIdle(host, true)
  return { code, stdout, stderr }
}

function startHost(): ChildProcess {
  const host = spawn(process.execPath, [HOST], { env: hostEnv, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] })
  endWithTests(host)
  return host.once('disconnect', () => idleHosts.delete(host))
}

/** An idle host does not keep this process alive, so `leakGuard` ignores it. */
function setIdle(host: ChildProcess, isIdle: boolean): void {
  if (isIdle) idleHosts.add(host)
  else idleHosts.delete(host)
  for (const handle of [host, host.channel!, host.stdout as Socket, host.stderr as Socket]) {
    if (isIdle) handle.unref()
    else handle.ref()
  }
}

function endWithTests(child: ChildProcess): void {
  if (child.pid !== undefined) child.once('exit', killAtExit(child.pid))
}

/** Reads up to `endMark`, or to the end of the stream. */
async function read(stream: Readable, endMark?: string): Promise<string> {
  let text = ''
  for await (const chunk of stream.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    text += chunk
    if (endMark !== undefined && text.endsWith(endMark)) return text.slice(0, -endMark.length)
  }
  return text
}
