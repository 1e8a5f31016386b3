import type { ZooKeeper } from '@conclave/client'
import { TimeoutError } from '@conclave/core'
import type { TtlLockGrant, TtlLockOwnerOptions, TtlLocks } from '@conclave/recipes'
import { Command, InvalidArgumentError } from 'commander'
import { Exit, ExitCode } from '../../exit.ts'
import type { ConnectionValues } from '../../input/connection-options.ts'
import { duration, longDuration, positive } from '../../input/quantities.ts'
import { checkPath } from '../../input/znode-path.ts'
import { interruptSignal } from '../../interrupt.ts'
import { print } from '../../terminal/line-writer.ts'
import { say, sayAt, toJson } from '../../terminal/output.ts'
import { withLockServers } from './with-lock-servers.ts'

interface TtlValues extends ConnectionValues {
  readonly owner: string
  readonly ttl: number
  readonly timeout?: number
  readonly reentrant?: boolean
  readonly json?: boolean
}

interface Use {
  readonly zk: ZooKeeper
  readonly locks: TtlLocks
  readonly names: readonly string[]
  readonly values: TtlValues
  readonly options: TtlLockOwnerOptions
}

/** The recipe would wait for unreachable servers without a limit. */
const SERVER_TIMEOUT_MS = 30_000

/** `conclave locks acquire` */
export function acquireCommand(): Command {
  return addTtl(addNames(subcommand('acquire', acquire)))
    .description('atomically acquire locks that outlive this command, and print the fencing token')
    .option(
      '--timeout <duration>',
      `how long to wait for other owners before exiting with code ${ExitCode.notInTime} (default: no limit)`,
      duration,
    )
    .option('--no-reentrant', 'wait even if this owner already holds the lock')
}

/** `conclave locks extend` */
export function extendCommand(): Command {
  return addTtl(addNames(subcommand('extend', extend))).description(
    "atomically reset the TTL of an owner's locks",
  )
}

/** `conclave locks release` */
export function releaseCommand(): Command {
  return addNames(subcommand('release', release)).description(
    "release an owner's locks; fails if any of them was no longer held",
  )
}

/** `conclave locks release-all` */
export function releaseAllCommand(): Command {
  return subcommand('release-all', releaseAll).description('release all locks that an owner holds')
}

function subcommand(name: string, act: (use: Use) => Promise<void>): Command {
  const command = new Command(name)
  return command
    .argument('<path>', "the locks' parent znode, such as /deploys", (path: string) => checkPath(path))
    .requiredOption(
      '--owner <text>',
      "the holder's name; any command with the same owner can act on its locks",
      parseOwner,
    )
    .option('--json', 'print one JSON object')
    .action(async () => {
      const { TtlLocks } = await import('@conclave/recipes')
      const [path, names = []] = command.processedArgs as [string, string[]?]
      // `locks` parses `--json` and the options of the connection, wherever they stand.
      const values = command.optsWithGlobals<TtlValues>()
      const options = { owner: values.owner, signal: interruptSignal(), timeoutMs: SERVER_TIMEOUT_MS }
      await withLockServers(values, command, zk =>
        act({ zk, locks: new TtlLocks(zk, path), names, values, options }),
      )
    })
}

function addNames(command: Command): Command {
  return command.argument('<name...>', 'the names of the locks')
}

function addTtl(command: Command): Command {
  return command.requiredOption(
    '--ttl <duration>',
    "the time to live, counted from now, or 'forever'",
    (text: string) => (text === 'forever' ? Infinity : positive(longDuration(text))),
  )
}

function parseOwner(text: string): string {
  if (text === '') throw new InvalidArgumentError('It must not be empty.')
  return text
}

async function acquire({ zk, locks, names, values, options }: Use): Promise<void> {
  const { ttl: ttlMs, reentrant, timeout: timeoutMs } = values
  const grant = await locks.tryAcquire(names, { ...options, ttlMs, reentrant })
  if (grant !== null) return printGrant(grant, values)
  const { ttlLocksBlockedSince } = await import('@conclave/recipes')
  const wasRestored = (await ttlLocksBlockedSince(zk)) !== undefined
  const state = wasRestored ? 'is in use, or blocked after a restore' : 'is in use'
  const busy = `${names.join(' or ')} ${state}: 'conclave locks ${locks.path}' shows ${wasRestored ? 'which' : 'its owner'}`
  if (timeoutMs === 0) fail(busy, ExitCode.notInTime)
  say(`Waiting, because ${busy}.`)
  try {
    await printGrant(await locks.acquire(names, { ...options, ttlMs, reentrant, timeoutMs }), values)
  } catch (error) {
    if (error instanceof TimeoutError) fail(error.message, ExitCode.notInTime)
    throw error
  }
}

async function extend({ locks, names, values, options }: Use): Promise<void> {
  const grant = await locks.extend(names, { ...options, ttlMs: values.ttl })
  if (grant === null) fail(`'${values.owner}' does not hold all of these locks, so none was extended`)
  await printGrant(grant, values)
}

async function release({ locks, names, values, options }: Use): Promise<void> {
  if (!(await locks.release(names, options)))
    fail(`'${values.owner}' did not hold all of these locks, and now holds none of them`)
  await printReleased(new Set(names).size, values)
}

async function releaseAll({ locks, values, options }: Use): Promise<void> {
  await printReleased(await locks.releaseAll(options), values)
}

function printGrant(grant: TtlLockGrant, { json }: TtlValues): Promise<void> {
  const fencingToken = String(grant.fencingToken)
  const expiresAtMs = grant.expiresAtMs === Infinity ? null : grant.expiresAtMs
  return print(json === true ? toJson({ fencingToken, expiresAtMs }) : fencingToken)
}

function printReleased(released: number, { json }: TtlValues): Promise<void> {
  return print(
    json === true ? toJson({ released }) : `Released ${released} ${released === 1 ? 'lock' : 'locks'}.`,
  )
}

function fail(message: string, exitCode: number = ExitCode.failure): never {
  sayAt('error', `conclave: ${message}`)
  throw new Exit(exitCode)
}
