import type { PersistentWatch, Watcher, ZooKeeper } from '@conclave/client'
import { codeOf, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { auditChange } from '../../connecting/audit-change.ts'
import { explainRefusal } from './refusals.ts'

/** The connection on which operations run. The shell keeps it; a single command closes it at its end. */
export interface ZkSession {
  readonly zk: ZooKeeper
  /** Aborts at Ctrl-C. */
  readonly signal: AbortSignal
  /** Whether `--read-only` forbids each write. */
  readonly isReadOnly: boolean
  /** Prints the events of the watches that operations set. */
  readonly onEvent: Watcher
  /** Lets another program use the terminal until `use` resolves. */
  lendTerminal<T>(use: () => Promise<T>): Promise<T>
  /** Connects to other servers with the same credentials. */
  connect(servers: string): Promise<ZooKeeper>
  /** The watches of `addWatch`, by their paths. */
  readonly persistentWatches: Map<string, PersistentWatch>
}

/** The result of an operation: `value` for `--json`, `text` for people. */
export interface Answer {
  readonly value: unknown
  /** An empty text prints nothing. */
  readonly text: string
  /** Whether the operation has set a watch: for one event, or for all. A single command then waits for events. */
  readonly watches?: 'once' | 'on' | undefined
}

/** An operation on znodes, with the name and the options of Apache ZooKeeper's `zkCli`. */
export interface Operation<Options = object> {
  readonly name: string
  readonly description: string
  /** In the notation of commander, for example `<path> [data]`. */
  readonly args?: string
  /** Flags and their description, and a parser for a value. */
  readonly options?: readonly (readonly [
    flags: string,
    description: string,
    parse?: (text: string) => unknown,
  ])[]
  /** Whether the operation changes anything. `--read-only` refuses it. */
  readonly writes?: boolean
  /** The path that the audit line of a write names. Default: the first argument. */
  readonly subject?: (args: readonly string[]) => string
  /** Whether it has many writes, so that a failure may leave some of them. */
  readonly writesMany?: boolean
  run(session: ZkSession, args: readonly string[], options: Options): Promise<Answer>
}

/** Hides the type of the options, so that operations fit into one list. */
export function operation<Options>(definition: Operation<Options>): Operation {
  return definition as unknown as Operation
}

/** Runs the operation that a command line names. */
export type Execute = (
  run: (session: ZkSession) => Promise<Answer>,
  operation: Operation,
  command: Command,
) => Promise<void>

/** Makes a command of an operation. Commander parses its arguments and writes its help. */
export function toCommand(definition: Operation, execute: Execute): Command {
  const { name, description, args, options = [] } = definition
  const command = new Command(name).description(description)
  if (args !== undefined) command.arguments(args)
  for (const [flags, text, parse] of options) {
    if (parse === undefined) command.option(flags, text)
    else command.option(flags, text, parse)
  }
  acceptSingleDash(command)
  return command.action((...given: unknown[]) => {
    const values = given.slice(0, -2).filter(value => value !== undefined)
    return execute(
      session =>
        runAudited(definition, session, values as string[], command.opts()).catch(async (error: unknown) => {
          await explainRefusal(session.zk, error, definition.writes === true)
          throw error
        }),
      definition,
      command,
    )
  })
}

/** The line names the operation and its path. Data and access lists may be secret. */
async function runAudited(
  definition: Operation,
  session: ZkSession,
  args: readonly string[],
  options: object,
): Promise<Answer> {
  const { name, writes, writesMany, subject = ([path = '/']) => path } = definition
  if (writes !== true) return definition.run(session, args, options)
  const audit = (details?: object): Promise<void> =>
    auditChange(session.zk, `zk.${name}`, subject(args), details)
  const answer = await definition.run(session, args, options).catch(async (error: unknown) => {
    if (writesMany === true && session.zk.state === 'connected') await audit({ error: codeOf(error) })
    throw error
  })
  await audit()
  return answer
}

/** `zkCli` writes long options with one dash: `reconfig -add server.5=...`. */
export function acceptSingleDash(command: Command): void {
  const parse = command.parseOptions.bind(command)
  command.parseOptions = words => {
    const end = words.includes('--') ? words.indexOf('--') : words.length
    const isLong = (word: string): boolean => command.options.some(({ long }) => long === `-${word}`)
    return parse(words.map((word, i) => (i < end && isLong(word) ? `-${word}` : word)))
  }
}

/** Throws `UsageError` if the operation changes anything. */
export function checkMayWrite({ name, writes }: Operation): void {
  if (writes === true) throw new UsageError(`${name} changes znodes, and --read-only forbids this`)
}
