import { createInterface, type Interface } from 'node:readline/promises'
import type { Watcher, ZooKeeper } from '@conclave/client'
import {
  codeOf,
  formatEndpoint,
  forTerminal,
  messageOf,
  parseWholeNumber,
  readLines,
  UsageError,
} from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { Argument, Command, CommanderError } from 'commander'
import { hasColors, paint, type Tone } from '../../terminal/shown.ts'
import { complete } from './completion.ts'
import { checkMayWrite, type Answer, type Operation, type ZkSession } from './operation.ts'
import { noticeRepeatedFlags } from '../../input/repeated-flags.ts'
import { operationCommands } from './operations.ts'
import { describeAnswer, describeEvent, type OutputFormat } from './text.ts'
import { splitWords } from './words.ts'
import { byteSource } from '../../input/byte-source.ts'
import { sentenceOf } from '../../terminal/report.ts'

export interface ShellOptions {
  /** Connects to the servers that the command line names, or to others. */
  readonly connect: (servers?: string) => Promise<ZooKeeper>
  readonly readOnly: boolean
  readonly format: OutputFormat
  /** Ends the shell. */
  readonly signal: AbortSignal
}

/** These lines contain a password, so the history leaves them out. */
const SECRET_LINE = /^\s*addauth\b/

/**
 * Reads operations from standard input, and runs them in one session. On a terminal, the tab key completes names and paths,
 * and events and lost connections appear when they happen.
 */
export class Shell {
  readonly #options: ShellOptions
  readonly #isTerminal = process.stdin.isTTY && process.stdout.isTTY
  readonly #program: Command
  readonly #history: string[] = []
  readonly #persistentWatches: ZkSession['persistentWatches'] = new Map()
  #zk: ZooKeeper | undefined
  #lines: Interface | undefined
  /** Aborts the running operation. */
  #running: AbortController | undefined
  #printsEvents = true
  #hasFailed = false
  #hasQuit = false

  constructor(options: ShellOptions) {
    this.#options = options
    this.#program = this.#makeProgram()
  }

  /** Resolves at the end of the input, or after `quit`. Returns whether an operation has failed. */
  async run(): Promise<{ readonly hasFailed: boolean }> {
    await this.#connect()
    try {
      await (process.stdin.isTTY ? this.#runTyped() : this.#runScript())
    } finally {
      await this.#disconnect()
    }
    return { hasFailed: this.#hasFailed }
  }

  async #runTyped(): Promise<void> {
    const lines = createInterface({
      input: process.stdin,
      output: this.#isTerminal ? process.stdout : undefined,
      prompt: this.#isTerminal ? '> ' : '',
      completer: (line: string) => complete(line, this.#program.commands, parent => this.#childrenOf(parent)),
    })
    this.#lines = lines
    const close = (): void => lines.close()
    lines.on('SIGINT', () => (this.#running === undefined ? close() : this.#running.abort()))
    this.#options.signal.addEventListener('abort', close, { once: true })
    lines.prompt()
    for await (const line of lines) {
      await this.#runLine(line, '')
      if (this.#hasQuit) break
      lines.prompt()
    }
    this.#lines = undefined
    close()
  }

  async #runScript(): Promise<void> {
    const { signal } = this.#options
    const { bytes, name } = byteSource(undefined, signal)
    let lastLine = 0
    try {
      for await (const { number, text } of readLines(bytes, name)) {
        await this.#runLine(text, `line ${number}: `)
        lastLine = number
        if (this.#hasQuit || signal.aborted) break
      }
    } catch (error) {
      if (signal.aborted) return
      if (lastLine === 0) throw error
      throw new UsageError(`${messageOf(error)}; the operations up to line ${lastLine} have run`, error)
    }
  }

  async #connect(servers?: string): Promise<void> {
    const zk = await this.#options.connect(servers)
    this.#zk = zk
    zk.on('state', ({ state }) => {
      if (state === 'suspended') this.#tell('The connection is lost. Operations wait for the next one.')
      if (state === 'connected') this.#tell('Connected again.')
      if (state === 'lost')
        this.#tell('The session has expired. Its ephemeral znodes and its watches are gone.')
    })
    const server = zk.endpoint === undefined ? '' : ` to ${formatEndpoint(zk.endpoint)}`
    this.#tell(`Connected${server}. 'help' lists the operations, and the tab key completes names and paths.`)
  }

  async #disconnect(): Promise<void> {
    this.#persistentWatches.clear()
    await this.#zk?.close()
    this.#zk = undefined
  }

  /** `place` begins the message of a failure. */
  async #runLine(line: string, place: string): Promise<void> {
    this.#running = new AbortController()
    try {
      const words = splitWords(line)
      if (words.length === 0) return
      if (!SECRET_LINE.test(line)) this.#history.push(line)
      await this.#program.parseAsync(words, { from: 'user' })
    } catch (error) {
      const isHelp = error instanceof CommanderError && error.exitCode === 0
      this.#hasFailed ||= !isHelp
      // Commander has printed the help itself.
      if (codeOf(error)?.startsWith('commander.help') === true) return
      const sentence = `${place}${sentenceOf(messageOf(error).replace(/^error: /, ''))}`
      process.stderr.write(`${paint(sentence, 'bad', this.#isTerminal && hasColors()).escaped}\n`)
    } finally {
      this.#running = undefined
    }
  }

  async #execute(run: (session: ZkSession) => Promise<Answer>, operation: Operation): Promise<void> {
    if (this.#zk === undefined) throw new UsageError("there is no connection: use 'connect host:port'")
    if (this.#options.readOnly) checkMayWrite(operation)
    const answer = await run({
      zk: this.#zk,
      signal: this.#running!.signal,
      isReadOnly: this.#options.readOnly,
      onEvent: this.#onEvent,
      lendTerminal: use => this.#lendTerminal(use),
      connect: this.#options.connect,
      persistentWatches: this.#persistentWatches,
    })
    this.#print(describeAnswer(answer, this.#options.format))
  }

  async #lendTerminal<T>(use: () => Promise<T>): Promise<T> {
    if (!this.#isTerminal) return use()
    this.#lines?.pause()
    process.stdin.setRawMode(false)
    try {
      return await use()
    } finally {
      process.stdin.setRawMode(true)
      this.#lines?.resume()
    }
  }

  readonly #onEvent: Watcher = event => {
    if (this.#printsEvents) this.#print(describeEvent(event, this.#options.format), 'news')
  }

  /** Prints a message that only interactive users need. */
  #tell(sentence: string): void {
    if (this.#isTerminal) this.#print(sentence, 'quiet')
  }

  /** Prints above the line that the user is typing. */
  #print(text: string, tone?: Tone): void {
    if (text === '') return
    const isPrompting = this.#isTerminal && this.#lines !== undefined && this.#running === undefined
    const safe = process.stdout.isTTY ? forTerminal(text) : text
    const line = tone !== undefined && this.#isTerminal ? paint(text, tone).escaped : safe
    process.stdout.write(`${isPrompting ? '\r\u001b[K' : ''}${line}\n`)
    if (isPrompting) this.#lines!.prompt(true)
  }

  #makeProgram(): Command {
    const program = new Command('<operation>').usage('[options] [arguments]').exitOverride().helpOption(false)
    program.configureOutput({ outputError: () => {} })
    const commands = [
      ...operationCommands((run, operation) => this.#execute(run, operation)),
      ...this.#shellCommands().map(command => command.helpGroup('This shell:')),
    ]
    for (const command of commands) {
      program.addCommand(command.copyInheritedSettings(program))
      noticeRepeatedFlags(command)
    }
    return program
  }

  #shellCommands(): Command[] {
    return [
      new Command('printwatches')
        .description('print events (on) or not (off)')
        .addArgument(new Argument('[on|off]').choices(['on', 'off']))
        .action((value?: string) => {
          if (value === undefined) this.#print(`printwatches is ${this.#printsEvents ? 'on' : 'off'}`)
          else this.#printsEvents = value === 'on'
        }),
      new Command('history').description('list the last lines').action(() => {
        this.#print(this.#history.map((line, i) => `${i} - ${line}`).join('\n'))
      }),
      new Command('redo')
        .description('run a line of the history again')
        .argument('<number>')
        .action(async (number: string) => {
          const line = this.#history[parseWholeNumber(number) ?? -1]
          if (line === undefined) throw new UsageError(`the history has no line ${number}`)
          const words = splitWords(line)
          if (words[0] === 'redo') throw new UsageError(`line ${number} of the history is a redo itself`)
          await this.#program.parseAsync(words, { from: 'user' })
        }),
      new Command('connect')
        .description('end this session, and connect again or to other servers')
        .argument('[servers]')
        .action(async (servers?: string) => {
          await this.#disconnect()
          await this.#connect(servers)
        }),
      new Command('close').description('end this session').action(() => this.#disconnect()),
      new Command('quit').description('end this session and the shell').action(() => {
        this.#hasQuit = true
      }),
    ]
  }

  /** The paths of the children of a znode, or none if it cannot be read. */
  async #childrenOf(parent: string): Promise<readonly string[]> {
    try {
      const { children } = (await this.#zk?.getChildren(parent)) ?? { children: [] }
      return children.map(name => childPath(parent, name))
    } catch {
      return []
    }
  }
}
