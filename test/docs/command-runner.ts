import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort, TemporaryFolder, TestProcess } from '@conclave/testing'
import { expect } from 'vitest'
import type { CommandExample, CommandStep } from './commands.ts'
import { announcedOr, root } from './examples.ts'

/** Separates the output of the commands. */
const MARK = '=== next command ==='

/** Runs the commands of documents with `conclave` on the path. Without a project, each example has a folder of its own. */
export class CommandRunner implements AsyncDisposable {
  readonly #folder = new TemporaryFolder()
  #count = 0

  constructor(program = join(root, 'packages/conclave/bin/conclave.js')) {
    const bin = join(this.#folder.path, 'bin')
    mkdirSync(bin)
    writeFileSync(join(bin, 'conclave'), `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`)
    chmodSync(join(bin, 'conclave'), 0o755)
    writeFileSync(join(bin, 'npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
  }

  /** Compares the output of each command with the document. */
  async run(
    documented: CommandExample,
    env: Readonly<Record<string, string>>,
    project?: string,
  ): Promise<void> {
    const example = atPort(documented, await freePort())
    const cwd = project ?? join(this.#folder.path, String(this.#count++))
    mkdirSync(cwd, { recursive: true })
    const shell = new TestProcess('sh', ['-c', scriptOf(example)], {
      cwd,
      env: { PATH: `${join(this.#folder.path, 'bin')}:${process.env['PATH']}`, ...env },
    })
    await shell.ended
    const outputs = shell.stdout
      .split(`${MARK}\n`)
      .map(output => output.split('\n').filter(line => line !== ''))
    const steps = example.steps.map(({ command, output }, i) => {
      return { command, output: announcedOr(output, outputs[i] ?? []) }
    })
    expect(steps).toEqual(example.steps)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#folder.remove()
  }
}

/** Replaces port 8080, because another program may use it. */
function atPort(example: CommandExample, port: number): CommandExample {
  const replace = (text: string): string => text.replaceAll('8080', String(port))
  const steps = example.steps.map(({ command, output }) => ({
    command: replace(command),
    output: output.map(replace),
  }))
  return { ...example, steps }
}

/** Each command sees the exit code of the one before it. */
function scriptOf({ steps }: CommandExample): string {
  const commands = steps.map(
    (step, index) => `${runOf(step, index)}\ncode=$?; echo; echo '${MARK}'; (exit $code)\n`,
  )
  return `exec 2>&1\ntrap 'kill $background 2>/dev/null; wait' EXIT\n${commands.join('')}`
}

/** The next command waits for the output of one in the background. That one may print more at any time. */
function runOf({ command, output }: CommandStep, index: number): string {
  if (!command.endsWith(' &')) return command
  const file = `background-${index}`
  return `>${file}; ${command.slice(0, -2)} >>${file} 2>&1 & background="$background $!"
until [ "$(wc -l <${file})" -ge ${output.length} ]; do sleep 0.05; done; head -n ${output.length} ${file}`
}
