import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { Command, Option } from 'commander'
import {
  addConnectionOptions,
  checkServers,
  connectionOf,
  type ConnectionValues,
} from '../../input/connection-options.ts'
import { Exit, ExitCode } from '../../exit.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { verboseLogger } from '../../input/options.ts'
import { acceptSingleDash, checkMayWrite, type Answer, type Operation, type ZkSession } from './operation.ts'
import { operationCommands } from './operations.ts'
import { describeAnswer, describeEvent, type OutputFormat } from './text.ts'

interface ZkOptions extends ConnectionValues {
  readonly json?: true
  readonly readOnly?: true
  readonly server?: string
}

/** How long to wait for the first connection. */
const ESTABLISH_TIMEOUT_MS = 5_000

/** `conclave zk`: operations on znodes, one at a time or in a shell. */
export function zkCommand(): Command {
  const zk = addConnectionOptions(new Command('zk'))
    .description('read and write znodes; opens an interactive shell if you give no operation')
    .option('--json', 'print results as JSON')
    .option('-r, --read-only', 'reject writes, and allow connecting to servers without a quorum')
    .addOption(
      new Option('--server <servers>', 'what zkCli calls --connect').argParser(checkServers).hideHelp(),
    )
    .addHelpText(
      'after',
      `
Examples:
  $ conclave zk --connect zk1:2181
  $ conclave zk ls -R /
  $ conclave zk get --json /app/config | jq .data`,
    )
    .usage('[options] [operation]')
    .argument('[operation...]')
    .action((words: readonly string[], _options: ZkOptions, command: Command) => {
      const [name] = words
      if (name === undefined) return openShell(command)
      throw new UsageError(`there is no operation '${name}': 'conclave zk --help' lists them`)
    })
  acceptSingleDash(zk)
  for (const command of operationCommands(runOne)) {
    for (const option of zk.options) command.addOption(afterOperation(option))
    zk.addCommand(command)
  }
  return zk
}

/**
 * Copies an option of `zk` for use after the name of an operation. Omits its short flag, which the operation may use
 * itself.
 */
function afterOperation(option: Option): Option {
  const copy = new Option(option.flags.replace(/^-\w, /, ''), option.description).hideHelp()
  if (option.parseArg !== undefined) copy.argParser(option.parseArg)
  return copy
}

async function openShell(command: Command): Promise<void> {
  const { Shell } = await import('./shell.ts')
  const options = optionsOf(command)
  const { hasFailed } = await new Shell({
    connect: servers => connect(command, servers),
    readOnly: options.readOnly === true,
    format: formatOf(options),
    signal: interruptSignal(),
  }).run()
  // A script that is piped into the shell must notice a failure.
  if (hasFailed && !process.stdin.isTTY) throw new Exit(ExitCode.failure)
}

/** Runs one operation in a session of its own. If it sets a watch, waits for the event. */
async function runOne(
  run: (session: ZkSession) => Promise<Answer>,
  operation: Operation,
  command: Command,
): Promise<void> {
  const options = optionsOf(command)
  if (options.readOnly === true) checkMayWrite(operation)
  const format = formatOf(options)
  const out = await LineWriter.open(undefined)
  const ended = AbortSignal.any([interruptSignal(), out.failed])
  const hadEvent = new AbortController()
  await using zk = await connect(command)
  const answer = await run({
    zk,
    signal: ended,
    isReadOnly: options.readOnly === true,
    onEvent: event => {
      out.push(describeEvent(event, format))
      hadEvent.abort()
    },
    lendTerminal: use => use(),
    connect: servers => connect(command, servers),
    persistentWatches: new Map(),
  })
  const text = describeAnswer(answer, format)
  if (text !== '') out.push(text)
  if (answer.watches === 'once') await aborted(AbortSignal.any([ended, hadEvent.signal]))
  if (answer.watches === 'on') await aborted(ended)
  await out.end()
}

async function connect(command: Command, servers?: string): Promise<ZooKeeper> {
  const { ZooKeeper } = await import('@conclave/host/connect/connect')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  const options = optionsOf(command)
  const connection = connectionOf(options)
  const { connect: preset, ...others } = connection
  const target = servers ?? options.server ?? preset
  const connecting = ZooKeeper.connect(target, {
    establishTimeoutMs: ESTABLISH_TIMEOUT_MS,
    allowReadOnly: options.readOnly,
    ...others,
    ...verboseLogger(command),
    signal: interruptSignal(),
  })
  return explainConnecting({ ...connection, connect: target }, connecting)
}

/** An option after the operation overrides the same option before the operation, and the environment. */
function optionsOf(command: Command): ZkOptions {
  return { ...command.parent?.opts<ZkOptions>(), ...command.opts<ZkOptions>() }
}

function formatOf({ json }: ZkOptions): OutputFormat {
  return json === true ? 'json' : 'text'
}
