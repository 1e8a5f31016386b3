import type { ZooKeeper } from '@conclave/client'
import { processName, TimeoutError } from '@conclave/core'
import type { Lease, WaitOptions } from '@conclave/recipes'
import { Command, Option } from 'commander'
import { Exit, ExitCode } from '../../exit.ts'
import { explainWait, untilExpiry } from '../../connecting/explain-wait.ts'
import { addProgramOptions, ENVIRONMENT_HELP, pathArgument, type ProgramValues } from '../../guard/options.ts'
import type { SignalRelay } from '../../guard/signals.ts'
import { withSession } from '../../guard/with-session.ts'
import { say, sayAt } from '../../terminal/output.ts'
import { duration, wholeNumber } from '../../input/quantities.ts'

interface LockValues extends ProgramValues {
  readonly timeout?: number
  readonly shared?: boolean
  readonly permits?: number
}

/** A nested command inherits the lock owner of the outer command, so that `conclave locks` can find deadlocks. */
const OWNER_VARIABLE = 'CONCLAVE_LOCK_OWNER'

/** `conclave lock`: a program that runs on one machine at a time. */
export function lockCommand(): Command {
  return addProgramOptions(
    new Command('lock').addArgument(pathArgument("the lock's znode path, such as /deploy")),
  )
    .description('wait for a lock, and run a program while holding it')
    .addOption(
      new Option(
        '--timeout <duration>',
        'how long to wait for the connection and the lock; 0 fails immediately if the lock is held',
      ).argParser(duration),
    )
    .option('--shared', 'take a shared (read) lock instead of an exclusive one')
    .addOption(
      new Option(
        '--permits <count>',
        'allow this many holders at a time (a semaphore); all must pass the same number',
      )
        .argParser(wholeNumber(1))
        .conflicts('shared'),
    )
    .addHelpText(
      'after',
      `${ENVIRONMENT_HELP}

Exit codes: the program's own; ${ExitCode.notInTime} if waiting for the lock timed out; ${ExitCode.leaseLost} if the lock was lost and the program was stopped.

Example:
  $ conclave lock --connect zk1:2181,zk2:2181 --timeout 5min /deploy -- ./deploy.sh`,
    )
    .action(lock)
}

async function lock(
  path: string,
  program: readonly string[],
  options: LockValues,
  command: Command,
): Promise<void> {
  const { timeout } = options
  const { runProgram } = await import('../../guard/run-program.ts')
  const { checkGuardedProgram } = await import('../../guard/check-program.ts')
  checkGuardedProgram(program)
  const late = new AbortController()
  // 0 means to wait only for the replies of the servers.
  const timer = timeout ? setTimeout(() => late.abort(), timeout) : undefined
  let wait = 'connecting to the servers'
  const run = async (zk: ZooKeeper, signals: SignalRelay): Promise<void> => {
    wait = `the wait for ${path}`
    const signal = AbortSignal.any([signals.stopping, late.signal])
    const owner = process.env[OWNER_VARIABLE] ?? `${processName()} ${program[0]}`
    const right = await rightOf(zk, path, owner, { ...options, signal })
    const lease = await acquire(zk, path, right, { signal, timeoutMs: timeout })
    clearTimeout(timer)
    const env = { [OWNER_VARIABLE]: owner }
    const end = await runProgram(zk, lease, { program, signals, env, graceMs: options.killAfter })
    // The end of the session releases the lock. Do not wait for unreachable servers.
    if (end.lossReason === undefined) throw new Exit(end.exitCode)
    sayAt('error', `conclave: the program was ended: ${end.lossReason}`)
    throw new Exit(ExitCode.leaseLost)
  }
  try {
    await withSession(options, command, run, late.signal)
  } catch (error) {
    if (timeout === undefined || !late.signal.aborted || error instanceof Exit) throw error
    say(`conclave: ${new TimeoutError(wait, timeout).message}`)
    throw new Exit(ExitCode.notInTime)
  } finally {
    clearTimeout(timer)
  }
}

/** What a lock and a semaphore have in common. */
interface Right {
  acquire(options: WaitOptions): Promise<Lease>
  tryAcquire(options: WaitOptions): Promise<Lease | null>
}

async function rightOf(
  zk: ZooKeeper,
  path: string,
  owner: string,
  { shared, permits, signal }: LockValues & WaitOptions,
): Promise<Right> {
  const { Lock, ReadWriteLock, Semaphore } = await import('@conclave/recipes')
  if (permits === undefined) {
    // A lock and the readers of a read-write lock exclude each other.
    return shared === true ? new ReadWriteLock(zk, path, { owner }).read : new Lock(zk, path, { owner })
  }
  const semaphore = new Semaphore(zk, path, { owner, permits })
  // The user may have changed the number since the first command.
  if ((await semaphore.permits({ signal })) !== permits) await semaphore.setPermits(permits, { signal })
  return semaphore
}

async function acquire(
  zk: ZooKeeper,
  path: string,
  right: Right,
  { signal, timeoutMs }: WaitOptions,
): Promise<Lease> {
  if (timeoutMs === 0) {
    const lease = await right.tryAcquire({ signal })
    if (lease !== null) return lease
    say(`conclave: ${(await describeHolders(zk, path)) ?? `another process had ${path}`}.`)
    throw new Exit(ExitCode.notInTime)
  }
  return explainWait(right.acquire({ signal }), () => describeHolders(zk, path))
}

/** Reads the lock itself, or the semaphore and its three children. With many contenders, the first ones are enough. */
const HOLDER_LIMITS = { maxZnodes: 4, maxContenders: 10 }

async function describeHolders(zk: ZooKeeper, path: string): Promise<string | undefined> {
  const { lockGraph } = await import('@conclave/recipes')
  const { locks } = await lockGraph(zk, path, HOLDER_LIMITS)
  const owners = locks.find(each => each.path === path)?.holders.map(({ owner }) => owner)
  if (owners === undefined) return undefined
  const outer = process.env[OWNER_VARIABLE]
  if (outer !== undefined && owners.includes(outer))
    return `this command runs under ${path} itself, which ${outer} holds`
  return untilExpiry(`${owners.join(' and ')} ${owners.length === 1 ? 'holds' : 'hold'} ${path}`, zk)
}
