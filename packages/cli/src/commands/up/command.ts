import { basename } from 'node:path'
import { AccessControl, orAborted, serveProbes, UsageError, WorkingFolder, type Probes } from '@conclave/core'
import { Command, Option } from 'commander'
import type { Ecosystem } from '@conclave/host/daemon/plan/planned-app'
import { stablePortOf } from '@conclave/host/daemon/plan/program-values'
import type { ProbeSlot } from '@conclave/host/daemon/watch/probes'
import { Caller, detach } from '../../agents/detach.ts'
import { TOKEN_VARIABLE, tokensOfEnvironment } from '../../connecting/dashboard-access.ts'
import { readEcosystem, type EcosystemOptions } from '../../ecosystem/ecosystem.ts'
import { isEcosystemFile } from '../../input/ecosystem-name.ts'
import { isOwnSetting } from '../../ecosystem/own-settings.ts'
import { checkProgram } from '../../guard/check-program.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { memoryLimit } from '../../input/memory-limit.ts'
import { addNodeOptions } from '../../input/node-options.ts'
import { withholdOperatorVariables } from '../../input/operator-variables.ts'
import { nodesOption } from '../../input/options.ts'
import { list, positiveDuration } from '../../input/quantities.ts'
import { retiredFlag } from '../../input/retired-flag.ts'
import { atStart, fallBack, locateForRestarts, orLastGood } from '../../input/start-folder.ts'
import { dashboardTrustOption } from '../../input/trust-option.ts'
import { interruptSignal } from '../../interrupt.ts'
import { addListenOptions } from '../../input/listen-options.ts'
import { restartIfFrozen } from '../../systemd/restart-if-frozen.ts'
import { takeStartReport } from '../../systemd/start-report.ts'
import { sayAt } from '../../terminal/output.ts'
import { onDaemonEvent } from './on-daemon-event.ts'
import { connectOf, withDefaults, type UpOptions } from './up-options.ts'

/** A program passes these to `joinCluster` itself. */
const NODE_FLAGS =
  /^--(tasks|slots|threads|max-task-heap|labels|priority|host|advertised-host|store|values-folder|value-store|partitions)$/

/** The common options have no group, and come first. Commander orders the groups by their first option. */
const HELP_GROUPS: Readonly<Record<string, RegExp>> = {
  'Servers and access:':
    /^--(client-config|session-timeout|data-dir|cluster|(no-)?start-offline|dashboard-trust)$/,
  'Ecosystem files:': /^--(env|only)$/,
  'Health:': /^--(max-memory|start-timeout|freeze-timeout|fail-open|check-interval|health-port|health-host)$/,
  'Restarts and shutdown:': /^--(leader-trial|(no-)?rollback|no-overlap|drain-timeout)$/,
  'Load balancing:': /^--(trust-proxy|max-pending|max-connections|idle-timeout|(no-)?connected-path|port)$/,
  'Nodes that run task modules:': NODE_FLAGS,
}

/** `conclave up`: the supervisor of this machine's replicas. */
export function upCommand(): Command {
  const command = addConnectionOptions(new Command('up'))
    .description(
      'run replicas of a program, the apps of an ecosystem file, or nodes, and restart them when they fail',
    )
    .argument(
      '[program...]',
      "pm2's ecosystem file, or after -- a program and its arguments (default: nodes that run --tasks)",
    )
    .addOption(retiredFlag())
    .option('--detach', 'run in the background, and return when the replicas are ready')
    .addOption(
      new Option(
        '--systemd',
        'run as a systemd unit, now and at every boot, and return when the replicas are ready; needs root and --name',
      ).conflicts('detach'),
    )
    .option('--env <name>', 'with an ecosystem file: add the variables under env_NAME')
    .option('--only <apps>', "with an ecosystem file: run only these apps, such as 'web,worker'", list)
    .addOption(nodesOption('replicas or nodes'))
    .option('--name <program>', "the program's name for other commands, and in its log lines")
    .option(
      '--max-memory <size>',
      'gracefully replace a replica that exceeds this much memory, such as 512MB',
      memoryLimit('--max-memory'),
    )
    .option('--watch', 'restart the replicas when their source files change')
    .addOption(
      new Option(
        '--start-timeout <duration>',
        'replace a replica that is not ready within this time (default: 30s, extended for slow programs)',
      ).argParser(positiveDuration),
    )
    .addOption(
      new Option(
        '--freeze-timeout <duration>',
        'replace a replica that is frozen for this long (default: 20s)',
      ).argParser(positiveDuration),
    )
    .addOption(
      new Option(
        '--leader-trial <mode>',
        "while a restart tries the new version as leader, drain the old leader or let it serve; 'off' skips the trial (default: drain)",
      ).choices(['drain', 'serve', 'off']),
    )
    .option(
      '--fail-open',
      'while no replica passes --check, keep the failing replicas and send them requests',
    )
    .option(
      '--rollback',
      "pin the program's folder and variables, and roll a failed restart back on every host; behind --listen and without --check, a replica must answer HEAD / (default for a program)",
    )
    .option('--no-rollback', 'always start the files on disk')
    .option(
      '--start-offline',
      'if no server answers within 10s of the start, run the last known plan and keep connecting (default for a program or app, if the user has a home folder or XDG_DATA_HOME)',
    )
    .option('--no-start-offline', 'always wait for a server, because the saved plan misses a later stop')
    .addOption(dashboardTrustOption())
    .option('--no-overlap', 'during a restart, always stop a replica before starting its replacement')
    .option(
      '-d, --data-dir <folder>',
      "the embedded server's data folder; the same as --connect 'embedded:<folder>'",
    )
  for (const option of addNodeOptions(addListenOptions(command)).options)
    for (const [heading, flags] of Object.entries(HELP_GROUPS))
      if (flags.test(option.long!)) option.helpGroup(heading)
  return command
    .addHelpText(
      'after',
      `
Other users of this machine need a token for the dashboard and its HTTP API. ${TOKEN_VARIABLE} sets it.

Each replica gets CONCLAVE_CONNECT, CONCLAVE_CLUSTER, CONCLAVE_COPY (its number) and PORT in its environment.
For a program, --port is the range for PORT, and --drain-timeout is the time until SIGKILL (default: 35s).
A replica is ready while --check passes, and is replaced after three failed checks.
With --systemd, the program runs as the user app, with the variables of /etc/conclave-NAME.env instead of your shell's.

Examples:
  $ conclave up ecosystem.config.js --env production --detach
  $ conclave up --name web -n 3 --listen 0.0.0.0:3000 --max-memory 512MB -- node web.js
  $ conclave up -n 3 --check 'http://127.0.0.1:$PORT/health' -- node app.js
  $ conclave up --nodes 4 --tasks ./tasks.js --cluster words`,
    )
    .action(up)
}

async function up(words: readonly string[], flags: UpOptions, command: Command): Promise<void> {
  const caller = Caller.take()
  const file = !process.argv.includes('--') && isEcosystemFile(words[0] ?? '') ? words[0] : undefined
  const options = withDefaults(flags, file === undefined && words.length > 0)
  if (file === undefined) checkUse(words, options, command)
  else checkFileUse(words, command)
  connectOf(options, command)
  // Refuse a weak token before any replica starts. A unit has its own variables, and a file has no dashboard.
  if (file === undefined && !options.systemd) new AccessControl({ tokens: tokensOfEnvironment() }).close()
  const folder = new WorkingFolder()
  if (options.detach && caller === undefined)
    return detach(options.name ?? basename(file ?? 'agent'), folder.path)
  if (options.systemd)
    return (await import('./install-program.ts')).installProgram(
      options,
      command,
      folder.path,
      file !== undefined,
    )
  const signal = interruptSignal()
  withholdOperatorVariables()
  using _watcher = restartIfFrozen('the agent')
  const probes: ProbeSlot = { current: { isLive: () => true, isReady: () => false } }
  await using _probes = await serveAgentProbes(options, {
    isLive: () => signal.aborted || probes.current.isLive(),
    isReady: () => !signal.aborted && probes.current.isReady(),
  })
  const onStarted = caller === undefined ? takeStartReport() : (isReady: boolean) => caller.release(isReady)
  const context = { options, command, caller, onStarted, probes, signal, emit: onDaemonEvent }
  if (options.name !== undefined) (await import('@conclave/cluster')).checkProgramName(options.name)
  if (file === undefined) return await (await import('./up-program.ts')).upProgram(words, context)
  const source = (): EcosystemOptions => ({
    file: locateForRestarts(folder, file),
    folder: folder.path,
    envFiles: (options.envFile ?? []).map(path => locateForRestarts(folder, path)),
    environment: options.env,
    only: options.only,
    flags: command.options,
    startOffline: options.startOffline,
  })
  // Another process evaluates the file while this one loads the agent.
  const [ecosystem, { upFile }] = await Promise.all([
    orAborted(readFirstEcosystem(source), signal),
    import('./up-file.ts'),
  ])
  await upFile(ecosystem, source(), context)
}

/** Serves the probes for all nodes of this machine together. The agent restarts single nodes by itself. */
async function serveAgentProbes(
  { healthPort: port, healthHost, host }: UpOptions,
  probes: Probes,
): Promise<AsyncDisposable | undefined> {
  if (port === undefined) return undefined
  const { endpoint, close } = await serveProbes({ host: healthHost || host || '127.0.0.1', port }, probes)
  sayAt('info', `The probes /livez and /readyz are on port ${endpoint.port}`, { ...endpoint })
  return { [Symbol.asyncDispose]: close }
}

/** Falls back to the last good release if the file is broken, or names a missing program. */
async function readFirstEcosystem(source: () => EcosystemOptions): Promise<Ecosystem> {
  try {
    const ecosystem = await readEcosystem(source(), atStart)
    const { obstacle } = ecosystem.apps.find(app => app.obstacle !== undefined) ?? {}
    if (obstacle === undefined || !fallBack(obstacle)) return ecosystem
  } catch (error) {
    if (!fallBack(error)) throw error
  }
  return readEcosystem(source(), atStart)
}

function givenFlags(command: Command): readonly Option[] {
  return command.options.filter(option => {
    const name = option.attributeName()
    // A flag shares its name with its negation.
    return (
      command.getOptionValueSource(name) === 'cli' &&
      option.negate === (command.getOptionValue(name) === false)
    )
  })
}

function checkFileUse([file, surplus]: readonly string[], command: Command): void {
  if (surplus !== undefined)
    throw new UsageError(`unexpected argument '${surplus}' after ${file}: 'up' runs one ecosystem file`)
  for (const option of givenFlags(command)) {
    const flag = option.long!
    if (flag === '--nodes' || isOwnSetting(option)) {
      const key = flag === '--nodes' ? 'instances' : `conclave.${option.attributeName()}`
      throw new UsageError(`${flag} applies to one program: set ${key} for an app in ${file}`)
    }
    if (NODE_FLAGS.test(flag) || flag === '--dashboard-trust')
      throw new UsageError(`${flag} does not apply to an ecosystem file`)
  }
}

function checkUse(program: readonly string[], options: UpOptions, command: Command): void {
  if (program.length > 0) checkProgramUse(program, command)
  else if (options.failOpen || options.rollback)
    throw new UsageError('--fail-open and --rollback need a program, after --')
  else if (options.startOffline)
    throw new UsageError('--start-offline needs an ecosystem file, or a program after --')
  if ((options.env ?? options.only) !== undefined)
    throw new UsageError('--env and --only need an ecosystem file; for a file of variables, use --env-file')
  stablePortOf(options, program.length > 0)
}

function checkProgramUse([file = '']: readonly string[], command: Command): void {
  if (!process.argv.includes('--'))
    throw new UsageError(
      `unexpected argument '${file}': put -- before a program, or --tasks before a task module` +
        (/^(ecosystem|pm2)\b/.test(basename(file))
          ? "; an ecosystem file's name must end in .config.js, .json or .yml"
          : '') +
        (process.platform === 'win32' ? " (in PowerShell, write '--')" : ''),
    )
  const misplaced = givenFlags(command).find(option => NODE_FLAGS.test(option.long!))
  if (misplaced !== undefined)
    throw new UsageError(
      `${misplaced.long} is for nodes that run task modules: leave out either it or the program`,
    )
  orLastGood(() => checkProgram(file))
}
