import { spawn, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { ZooKeeper } from '@conclave/client'
import { deferred, messageOf, processGroups } from '@conclave/core'
import type { Lease } from '@conclave/recipes'
import { builtProgram } from '@conclave/host/base/built-module'
import { Exit, ExitCode } from '../exit.ts'
import { sayAt } from '../terminal/output.ts'
import { systemMs, type GuardSettings, type GuardMessage, type LeaseMessage } from './messages.ts'
import type { SignalRelay } from './signals.ts'
import { isForegroundJob } from './start-program.ts'

/**
 * The safety margin between the program's end and the earliest session expiry, as a fraction of the session timeout.
 * The lease has a margin of only 0.1, so the program ends first.
 */
const RESERVE_PART = 0.12
/** How many times per session timeout the guard learns that the lease is still valid. */
const RENEWALS = 20

export interface ProgramOptions {
  /** The program and its arguments. */
  readonly program: readonly string[]
  /** Variables to add to the environment. */
  readonly env?: Readonly<Record<string, string>>
  /** How long the program has between SIGTERM and SIGKILL when its lease ends. Default: a tenth of the session timeout. */
  readonly graceMs?: number | undefined
  readonly signals: SignalRelay
}

export interface ProgramEnd {
  /** The exit code, or 128 plus the number of the signal that has ended the program. */
  readonly exitCode: number
  /** Why the lease ended before the program, or `undefined` if it did not. */
  readonly lossReason: string | undefined
}

/**
 * Runs a program under a lease. Resolves when none of its processes runs any more. They end before another holder can get
 * the lease, even if this process is killed or stopped. Only a stop of the whole machine can delay their end.
 */
export async function runProgram(zk: ZooKeeper, lease: Lease, options: ProgramOptions): Promise<ProgramEnd> {
  const { negotiatedTimeoutMs } = zk.session
  const { program, signals, graceMs = negotiatedTimeoutMs / 10 } = options
  const leaseNow = (): LeaseMessage => {
    // Read the clocks first. A delay or a suspension after that makes the times earlier, which is safe.
    const [nowMs, wallMs] = [systemMs(), Date.now()]
    const leftMs = zk.sessionDeadlineMs - zk.platform.clock.nowMs() - negotiatedTimeoutMs * RESERVE_PART
    return { untilMs: nowMs + leftMs, untilWallMs: wallMs + leftMs }
  }
  // A reader of the output may need the terminal itself, such as `less`.
  const isForeground = process.stdout.isTTY && isForegroundJob()
  const guard = startGuard(lease, options, { isForeground, graceMs, ...leaseNow() })
  const ended = deferred<ProgramEnd>()
  const groups = processGroups()
  let groupId: number | undefined
  const kill = (): void => {
    // On Windows, only the owner of a group reaches it. The program is in the guard's group, too.
    if (groupId !== undefined) groups.signal(groups.hasSignals ? groupId : guard.pid!, 'SIGKILL')
  }
  const end = (exitCode: number, isCutShort: boolean): void => {
    const reason = lease.signal.aborted ? messageOf(lease.signal.reason) : 'no server has answered in time'
    ended.resolve({ exitCode, lossReason: isCutShort || lease.signal.aborted ? reason : undefined })
  }
  guard.on('message', (message: GuardMessage) => {
    switch (message.type) {
      case 'started':
        groupId = message.groupId
        signals.attach(groupId)
        if (lease.signal.aborted) kill()
        return
      case 'programEnded':
        return signals.onProgramEnded()
      case 'notStarted':
        return ended.reject(cannotStart(program[0]!, message.code))
      case 'ended':
        return end(message.exitCode, message.isCutShort)
    }
  })
  // The guard ends after its last message, unless somebody kills it.
  guard.on('close', () => {
    kill()
    end(ExitCode.leaseLost, true)
  })
  // The session has expired, or the guard is late.
  lease.signal.addEventListener('abort', kill)
  const renew = (): void => {
    // The event `close` reports the end of the guard.
    if (guard.connected) guard.send(leaseNow(), () => {})
  }
  const renewal = setInterval(renew, negotiatedTimeoutMs / RENEWALS)
  const stopProof = zk.proveSession(renew)
  try {
    return await ended.promise
  } finally {
    clearInterval(renewal)
    stopProof()
    lease.signal.removeEventListener('abort', kill)
    signals.detach()
  }
}

function startGuard(lease: Lease, { program, env }: ProgramOptions, settings: GuardSettings): ChildProcess {
  const path = fileURLToPath(builtProgram('guard'))
  return processGroups().open(({ detached }) =>
    spawn(process.execPath, [path, JSON.stringify(settings), ...program], {
      stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
      // A signal to the group of this process must not end the guard. But a new session would have no terminal.
      detached: detached && !settings.isForeground,
      env: {
        ...process.env,
        CONCLAVE_FENCING_TOKEN: String(lease.fencingToken),
        CONCLAVE_LEASE_PATH: lease.path,
        ...env,
      },
    }),
  )
}

const START_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such program',
  EACCES: 'it is not an executable file',
}

/** Reports the failure, and returns an error with the exit code that shells use. */
export function cannotStart(command: string, code: string): Exit {
  sayAt('error', `conclave: cannot start '${command}': ${START_PROBLEMS[code] ?? code}`)
  return new Exit(code === 'ENOENT' ? ExitCode.notFound : ExitCode.notExecutable)
}
