import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { forShell, UsageError } from '@conclave/core'
import { Argument, Command, Option } from 'commander'
import {
  DEFAULT_SIZE,
  defaultDataFolder,
  LocalEnsemble,
  majorityOf,
  readServers,
  whileClaimed,
  type ServerState,
} from '@conclave/launcher'
import { count } from '@conclave/host/base/wording'
import { Exit, ExitCode } from '../../exit.ts'
import { interruptSignal } from '../../interrupt.ts'
import { print } from '../../terminal/line-writer.ts'
import { say, toJson } from '../../terminal/output.ts'
import { formatTable, type Column } from '../../terminal/table.ts'
import { wholeNumber } from '../../input/quantities.ts'

// The commands for an ensemble on this machine.

interface LocalOptions {
  readonly data?: string
}

function localCommand(name: string): Command {
  return new Command(name).option(
    '-d, --data <folder>',
    "the ensemble's folder (default: inside this project's data folder)",
  )
}

function folderOf({ data }: LocalOptions): string {
  if (data !== undefined) {
    if (statSync(data, { throwIfNoEntry: false })?.isDirectory() !== false) return resolve(data)
    throw new UsageError(`${data} is not a folder`)
  }
  const own = defaultDataFolder()
  // 'adopt' turns the folder of an embedded server into an ensemble folder.
  return readServers(own) === undefined ? `${own}-ensemble` : own
}

function serverArgument(): Argument {
  return new Argument('<server>', "the server's number, starting at 1").argParser(wholeNumber(1))
}

export function sizeOption(): Option {
  return new Option('--size <count>', `the number of servers (default: ${DEFAULT_SIZE})`).argParser(
    wholeNumber(3, 9),
  )
}

interface UpOptions extends LocalOptions {
  readonly size?: number
  readonly port: number
}

/** `conclave ensemble up`: prints the connect string when a leader serves. */
export function upCommand(): Command {
  return localCommand('up')
    .description('start all servers in the background, and print their addresses once they are ready')
    .addOption(sizeOption())
    .addOption(
      new Option('-p, --port <number>', 'the first port for a new ensemble; ports in use are skipped')
        .default(2181)
        .argParser(wholeNumber(1, 65_535)),
    )
    .addHelpText('after', '\nExample:\n  $ conclave ensemble up --size 3 --data ./ensemble')
    .action(up)
}

async function up(options: UpOptions): Promise<void> {
  const signal = interruptSignal()
  const folder = folderOf(options)
  // Without ZooKeeper, leave no folder behind.
  const { provideZooKeeper } = await import('@conclave/launcher/apache')
  await provideZooKeeper({ signal, tell: say })
  const ensemble = await whileClaimed(folder, signal, async () => {
    const found = await LocalEnsemble.openOrCreate(folder, options.size, options.port)
    tellServing(await found.start(found.servers, signal))
    return found
  })
  const where = options.data === undefined ? '' : ` --data ${forShell(options.data)}`
  say(`Their data is in ${folder}. To end them, run 'conclave ensemble down${where}'.`)
  await print(ensemble.connectString)
}

/** `conclave ensemble status`: the role of each server. */
export function statusCommand(): Command {
  return localCommand('status')
    .description("show each server's role; exits with code 1 if there is no working leader")
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nExample:\n  $ conclave ensemble status --json')
    .action(status)
}

const COLUMNS: readonly Column<ServerState>[] = [
  { title: 'SERVER', isNumber: true, text: ({ id }) => String(id) },
  {
    title: 'ROLE',
    text: ({ role }) => (role === 'notServing' ? 'does not serve' : role),
    tone: ({ role }) => (role === 'notServing' || role === 'stopped' ? 'bad' : 'good'),
  },
  { title: 'ADDRESS', text: ({ address }) => address },
  { title: 'PID', isNumber: true, text: ({ pid }) => String(pid ?? '') },
]

async function status(options: LocalOptions & { readonly json?: true }): Promise<void> {
  const ensemble = LocalEnsemble.open(folderOf(options))
  const servers = await ensemble.states()
  const found = { connect: ensemble.connectString, servers }
  await print(options.json ? toJson(found) : formatTable(COLUMNS, servers))
  if (leaderOf(servers) === undefined) throw new Exit(ExitCode.failure)
}

/** `conclave ensemble kill`: a crash of one server. */
export function killCommand(): Command {
  return localCommand('kill')
    .description('kill one server to test failover')
    .addArgument(serverArgument())
    .addHelpText('after', '\nExample:\n  $ conclave ensemble kill 2')
    .action(kill)
}

async function kill(id: number, options: LocalOptions): Promise<void> {
  const ensemble = LocalEnsemble.open(folderOf(options))
  const wasRunning = await ensemble.kill(ensemble.server(id))
  const states = await ensemble.states()
  say(wasRunning ? `Killed server ${id}.` : `Server ${id} was not running.`)
  tellMajority(states)
}

/** `conclave ensemble start`: restarts one server with its data. */
export function startCommand(): Command {
  return localCommand('start')
    .description('start a stopped server')
    .addArgument(serverArgument())
    .addHelpText('after', '\nExample:\n  $ conclave ensemble start 2')
    .action(start)
}

async function start(id: number, options: LocalOptions): Promise<void> {
  const signal = interruptSignal()
  const folder = folderOf(options)
  const ensemble = LocalEnsemble.open(folder)
  const server = ensemble.server(id)
  tellServing(await whileClaimed(folder, signal, () => ensemble.start([server], signal)))
}

/** `conclave ensemble down`: ends all servers. */
export function downCommand(): Command {
  return localCommand('down')
    .description("stop all servers and keep their data for the next 'up'")
    .addHelpText('after', '\nExample:\n  $ conclave ensemble down')
    .action(down)
}

async function down(options: LocalOptions): Promise<void> {
  const folder = folderOf(options)
  const ensemble = LocalEnsemble.open(folder)
  const ended = await Promise.all(ensemble.servers.map(server => ensemble.kill(server)))
  say(`Ended ${count(ended.filter(Boolean).length, 'server')}. The data stays in ${folder}.`)
}

function leaderOf(states: readonly ServerState[]): ServerState | undefined {
  return states.find(({ role }) => role === 'leader')
}

export function tellServing(states: readonly ServerState[]): void {
  const leader = leaderOf(states)
  if (leader === undefined) tellMajority(states)
  else say(`${runningOf(states)} of ${states.length} servers run, and server ${leader.id} leads.`)
}

function tellMajority(states: readonly ServerState[]): void {
  const running = runningOf(states)
  const needed = majorityOf(states.length)
  const effect = running < needed ? `They do not serve until ${needed} run.` : 'They continue to serve.'
  say(`${running} of ${states.length} servers run. ${effect}`)
}

function runningOf(states: readonly ServerState[]): number {
  return states.filter(({ role }) => role !== 'stopped').length
}
