import { createRequire } from 'node:module'
import { withoutSecret } from '@conclave/client'
import { expandHome, forOneLine } from '@conclave/core'
import { Command, Option } from 'commander'
import { LOG_FORMAT_VARIABLE, logsJson, logStrayOutput } from '@conclave/host/base/json-log'
import { followLocalAgent } from './agents/find-agents.ts'
import { backupCommand } from './commands/backup/command.ts'
import { callCommand } from './commands/call/command.ts'
import { completeCommand, completionCommand } from './commands/completion/command.ts'
import { configCommand } from './commands/config/command.ts'
import { dashboardCommand } from './commands/dashboard/command.ts'
import { declareDeadCommand } from './commands/declare-dead/command.ts'
import { doctorCommand } from './commands/doctor/command.ts'
import { downCommand } from './commands/down/command.ts'
import { downgradeCommand } from './commands/downgrade/command.ts'
import { drainCommand } from './commands/drain/command.ts'
import { electCommand } from './commands/elect/command.ts'
import { ensembleCommand } from './commands/ensemble/command.ts'
import { hubCommand } from './commands/hub/command.ts'
import { jobsCommand } from './commands/jobs/command.ts'
import { joinCommand } from './commands/join/command.ts'
import { lockCommand } from './commands/lock/command.ts'
import { locksCommand } from './commands/locks/command.ts'
import { logCommand } from './commands/log/command.ts'
import { logsCommand } from './commands/logs/command.ts'
import { nodesCommand } from './commands/nodes/command.ts'
import { protectCommand } from './commands/protect/command.ts'
import { queuesCommand } from './commands/queues/command.ts'
import { restartCommand } from './commands/restart/command.ts'
import { restoreCommand } from './commands/restore/command.ts'
import { repairCommand } from './commands/repair/command.ts'
import { runCommand } from './commands/run/command.ts'
import { scaleCommand } from './commands/scale/command.ts'
import { scheduleCommand } from './commands/schedule/command.ts'
import { schedulesCommand } from './commands/schedules/command.ts'
import { schemaCommand } from './commands/schema/command.ts'
import { secretCommand } from './commands/secret/command.ts'
import { startCommand } from './commands/start/command.ts'
import { stopCommand } from './commands/stop/command.ts'
import { storeCommand } from './commands/store/command.ts'
import { serverCommand } from './commands/server/command.ts'
import { topicsCommand } from './commands/topics/command.ts'
import { servicesCommand } from './commands/services/command.ts'
import { snapshotCommand } from './commands/snapshot/command.ts'
import { statusCommand } from './commands/status/command.ts'
import { tokensCommand } from './commands/tokens/command.ts'
import { topCommand } from './commands/top/command.ts'
import { upCommand } from './commands/up/command.ts'
import { zkCommand } from './commands/zk/command.ts'
import { noticeRepeatedFlags } from './input/repeated-flags.ts'
import { sayAt } from './terminal/output.ts'
import { sentenceOf } from './terminal/report.ts'

const HELP_GROUP = 'CLI help:'

const COMMANDS: Readonly<Record<string, readonly (() => Command)[]>> = {
  'Start here:': [upCommand, statusCommand, dashboardCommand, queuesCommand, hubCommand],
  'Operate programs:': [
    logsCommand,
    restartCommand,
    scaleCommand,
    stopCommand,
    startCommand,
    drainCommand,
    downCommand,
  ],
  'Run work:': [
    runCommand,
    callCommand,
    joinCommand,
    declareDeadCommand,
    protectCommand,
    secretCommand,
    jobsCommand,
    schedulesCommand,
    storeCommand,
    repairCommand,
    backupCommand,
    restoreCommand,
    downgradeCommand,
  ],
  'Inspect a cluster:': [nodesCommand, topCommand, tokensCommand],
  'Coordinate any program:': [
    lockCommand,
    locksCommand,
    electCommand,
    scheduleCommand,
    servicesCommand,
    configCommand,
    topicsCommand,
  ],
  'ZooKeeper servers:': [
    zkCommand,
    doctorCommand,
    serverCommand,
    ensembleCommand,
    logCommand,
    snapshotCommand,
  ],
  [HELP_GROUP]: [schemaCommand, completionCommand],
}

/** These commands find an agent from other folders, too. `true`: the command changes a program, so it is useless on servers without an agent. */
const CHANGES_PROGRAM: Readonly<Record<string, boolean>> = {
  status: false,
  top: false,
  dashboard: false,
  drain: false,
  restart: true,
  scale: true,
  stop: true,
  start: true,
}

/** The whole command line. */
export function makeProgram(): Command {
  const program = new Command('conclave')
    .description(
      'Leader election, service discovery and auto-healing, with durable task queues and workflows.',
    )
    .version((createRequire(import.meta.url)('../package.json') as { version: string }).version)
    .option('--verbose', 'show detailed logs and stack traces')
    .addOption(
      new Option(
        '--log-format <format>',
        'use json for one object per line on standard error (default: text)',
      )
        .choices(['text', 'json'])
        .env(LOG_FORMAT_VARIABLE),
    )
    // The nodes inherit the environment.
    .on('option:log-format', (format: string) => (process.env[LOG_FORMAT_VARIABLE] = format))
    .hook('preAction', () => void (logsJson() && logStrayOutput()))
    .configureHelp({ showGlobalOptions: true })
    .commandsGroup(HELP_GROUP)
    .helpCommand(true)
    .exitOverride()
  for (const [group, commands] of Object.entries(COMMANDS)) {
    for (const make of commands) program.addCommand(make().helpGroup(group))
  }
  for (const command of program.commands) {
    const changesProgram = CHANGES_PROGRAM[command.name()]
    if (changesProgram !== undefined)
      command.hook('preAction', (_, running) => followLocalAgent(running, changesProgram))
  }
  program.addCommand(completeCommand(), { hidden: true })
  for (const command of commandsBelow(program)) {
    command.copyInheritedSettings(command.parent!)
    // `zk -c` names the servers, but `zk create -c` creates a container.
    if (command.name() === 'zk') command.enablePositionalOptions()
  }
  for (const command of [program, ...commandsBelow(program)]) {
    reportErrorsInOneLine(command)
    noticeRepeatedFlags(command)
    expandHomeInOptions(command)
  }
  return program
}

/** All commands below a command, each after its parent. */
export function commandsBelow(parent: Command): readonly Command[] {
  return parent.commands.flatMap(command => [command, ...commandsBelow(command)])
}

/** The words that call a command: `conclave jobs list`. */
export function fullNameOf(command: Command): string {
  return command.parent === null ? command.name() : `${fullNameOf(command.parent)} ${command.name()}`
}

function reportErrorsInOneLine(command: Command): void {
  command.configureOutput({
    outputError(text, write) {
      const sentence = forOneLine(
        sentenceOf(
          text
            .replace(/^error: /, '')
            .replace(/conclave:\/\/[^\s']*|[^\s']*@[^\s']*[?&]key=[^\s']*/gi, withoutSecret)
            .replace(/conclave-join-[\w.-]+/g, 'conclave-join-…'),
        ),
      )
      const hint = /[.)]$/.test(sentence) ? '' : `: see '${fullNameOf(command)} --help'`
      if (logsJson()) sayAt('error', `${sentence}${hint}`, { code: 'USAGE' })
      else write(`conclave: ${sentence}${hint}\n`)
    },
  })
}

/** Expands `~` in each option whose value is a file or a folder. */
function expandHomeInOptions(command: Command): void {
  for (const option of command.options.filter(({ flags }) => /<(file|folder)\b/.test(flags))) {
    const parse = option.parseArg?.bind(option) ?? ((path: string): unknown => path)
    option.argParser((path: string, earlier: unknown) => parse(expandHome(path), earlier))
  }
}
