import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, TemporaryFolder, TestProcess } from '@conclave/testing'
import { defaultDataFolder, EmbeddedEngine } from 'conclave'
import { expect } from 'vitest'
import { commandsIn, type CommandExample } from './commands.ts'
import { examplesIn, filesOf, matches, root, type Example } from './examples.ts'

export interface PageOptions {
  /** The installation that the programs import. Default: that of the checkout. */
  readonly nodeModules?: string | undefined
  /** Further variables for all commands. */
  readonly env?: Readonly<Record<string, string>>
  /** Replaces in the code and the commands what only a reader has, such as a web service. */
  readonly rewrite?: (code: string) => string
}

/** Stands in for `npx`, which would take a second for each command. */
const NPX = `#!/bin/sh
program=$1; shift
[ "$program" = tsx ] && exec '${process.execPath}' --import tsx "$@"
exec '${process.execPath}' node_modules/conclave/bin/conclave.js "$@"
`

/** A reader's project with the files of one document. The project's own embedded server replaces all other servers. */
export class Page implements AsyncDisposable {
  readonly examples: readonly Example[]
  readonly commands: readonly CommandExample[]
  readonly #temporary = new TemporaryFolder()
  readonly folder = join(this.#temporary.path, 'project')
  readonly #env = {
    PATH: `${this.#temporary.path}:${process.env['PATH']}`,
    XDG_DATA_HOME: this.#temporary.path,
    NO_COLOR: '1',
  }
  readonly #rewrite: (code: string) => string
  readonly #started: TestProcess[] = []

  constructor(document: string, { nodeModules, env, rewrite = code => code }: PageOptions = {}) {
    Object.assign(this.#env, env)
    this.examples = examplesIn(document)
    this.commands = commandsIn(document)
    this.#rewrite = code => rewrite(code).replaceAll(/'[\w.,:]+:2181'/g, "'embedded:'")
    mkdirSync(this.folder)
    writeFileSync(join(this.#temporary.path, 'npx'), NPX, { mode: 0o755 })
    symlinkSync(nodeModules ?? join(root, 'node_modules'), join(this.folder, 'node_modules'))
    this.write('package.json', '{ "type": "module" }')
    for (const [name, code] of filesOf(this.examples)) this.write(name, code)
  }

  /** The connect string of the project's server, for the test's own process. */
  get connect(): string {
    return `embedded:${defaultDataFolder(this.folder, this.#env)}`
  }

  /** The variables with which another program finds the project's server. */
  get dataEnv(): Readonly<Record<string, string>> {
    return { XDG_DATA_HOME: this.#env.XDG_DATA_HOME }
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), this.#rewrite(text))
  }

  /** Starts one command. Its `stdout` includes standard error, as on a terminal. */
  start(command: string): TestProcess {
    return this.#shell(`exec ${command}`)
  }

  /** Runs a block of TypeScript, and compares its output with its comments. */
  async run({ line, code, prints, isEndless }: Example): Promise<void> {
    this.write(`line-${line}.ts`, code)
    const program = this.start(`npx tsx line-${line}.ts`)
    if (isEndless) await this.#untilPrinted(program, prints)
    else expect(await program.ended, program.stdout).toEqual({ code: 0, signal: null })
    expect(missingIn(program, prints), program.stdout).toEqual([])
    await program.terminate()
  }

  /** Runs the `console` block that contains this text, and compares the output. */
  async follow(text: string): Promise<void> {
    const { script, output } = this.#block(text)
    const shell = this.#shell(script)
    const { code } = await shell.ended
    expect({ code, missing: missingIn(shell, output) }, shell.stdout).toEqual({ code: 0, missing: [] })
  }

  /** Like `follow`, for a command that goes on after its output. */
  async leaveRunning(text: string): Promise<TestProcess> {
    const { script, output } = this.#block(text)
    const program = this.start(script)
    await this.#untilPrinted(program, output)
    return program
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map(program => program.kill()))
    await new EmbeddedEngine(defaultDataFolder(this.folder, this.#env)).stop()
    await this.#temporary.remove()
  }

  #block(text: string): { script: string; output: readonly string[] } {
    const block = this.commands.find(({ steps }) => steps.some(({ command }) => command.includes(text)))
    if (block === undefined) throw new Error(`the document has no command with '${text}'`)
    return {
      script: block.steps.map(({ command }) => this.#rewrite(command)).join(' &&\n'),
      output: block.steps.flatMap(({ output }) => output.map(this.#rewrite)),
    }
  }

  #shell(script: string): TestProcess {
    const shell = new TestProcess('sh', ['-c', `exec 2>&1\n${script}`], { cwd: this.folder, env: this.#env })
    this.#started.push(shell)
    return shell
  }

  async #untilPrinted(program: TestProcess, lines: readonly string[]): Promise<void> {
    await eventually(() => !program.isRunning || missingIn(program, lines).length === 0)
    expect(program.isRunning, program.stdout).toBe(true)
  }
}

/**
 * Returns the announced lines that the program has not printed in their order. It may print more: on a busy machine, commands
 * and workers report what they are waiting for.
 */
function missingIn({ stdout }: TestProcess, announced: readonly string[]): readonly string[] {
  let found = 0
  for (const line of stdout.split('\n'))
    if (found < announced.length && matches(announced[found]!, line)) found++
  return announced.slice(found)
}
