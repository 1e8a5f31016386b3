import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { eventually, freePort, inMemoryServer, temporaryFolder, TestProcess } from '@conclave/testing'
import { test as base, expect } from 'vitest'
import { HUB_KEY, SETUP_ACCESS, urlOf } from '../releases/data/hub-access.mjs'

/** The checkout of this build. */
export const TODAY = fileURLToPath(new URL('../..', import.meta.url))

export const libraryOf = (checkout: string) =>
  import(pathToFileURL(join(checkout, 'packages/conclave/dist/index.js')).href)

/** A hub derives its budgets from the memory of its machine. */
const TWO_GB = `data:text/javascript,import os from 'node:os'; import { syncBuiltinESMExports } from 'node:module';
  os.totalmem = () => 2 ** 31; syncBuiltinESMExports()`

type Variables = Record<string, string>

/** A user's project that has this build or the previous release installed. Its processes and connections use the servers that were started last. */
export class Stage implements AsyncDisposable {
  readonly checkout: string
  readonly #folder = temporaryFolder()
  readonly env: Variables = { XDG_DATA_HOME: this.path('home'), DO_NOT_TRACK: '1' }
  readonly #processes: TestProcess[] = []
  readonly #opened: { close(): unknown }[] = []
  #hubPort: number | undefined

  constructor(checkout: string = TODAY) {
    this.checkout = checkout
    mkdirSync(this.path('node_modules'))
    symlinkSync(join(checkout, 'packages/conclave'), this.path('node_modules/conclave'))
    this.write('package.json', '{ "type": "module" }')
  }

  get connectString(): string {
    return this.env['CONCLAVE_CONNECT']!
  }

  get bin(): string {
    return join(this.checkout, 'packages/conclave/bin/conclave.js')
  }

  get logs(): string {
    return this.#processes.map(({ stderr }) => stderr).join('')
  }

  path(name: string): string {
    return join(this.#folder.path, name)
  }

  write(name: string, text: string = ''): string {
    writeFileSync(this.path(name), text)
    return this.path(name)
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8')
  }

  spawn([command, ...args]: readonly string[], env: Variables = {}): TestProcess {
    this.#processes.push(
      new TestProcess(command!, args, { cwd: this.path(''), env: { ...this.env, ...env } }),
    )
    return this.#processes.at(-1)!
  }

  /** The words of `line` are separated by spaces. */
  conclave(line: string, env?: Variables): TestProcess {
    return this.spawn([process.execPath, this.bin, ...line.trim().split(' ')], env)
  }

  /** Starts a module that has imported `conclave` and `fs`. */
  script(text: string, env?: Variables): TestProcess {
    const imports = "import * as conclave from 'conclave'; import fs from 'node:fs'"
    return this.spawn(
      [process.execPath, this.write(`${this.#processes.length}.js`, `${imports}\n${text}`)],
      env,
    )
  }

  async server(): Promise<void> {
    this.env['CONCLAVE_CONNECT'] = this.own(await inMemoryServer()).connectString
  }

  /** Each hub has the same port and the same folder. */
  async hub(flags: string = '', bin: string = this.bin) {
    const [port, dashboardPort] = [(this.#hubPort ??= await freePort()), await freePort()]
    const args = `hub --data hub --port ${port} --dashboard-port ${dashboardPort} ${flags}`.trim().split(' ')
    const hub = this.spawn([process.execPath, '--import', TWO_GB, bin, ...args], {
      CONCLAVE_HUB_KEY: HUB_KEY,
      CONCLAVE_HUB_ACCESS: SETUP_ACCESS,
    })
    await printed(hub, 'The dashboard')
    this.env['CONCLAVE_CONNECT'] = urlOf('setup', [`127.0.0.1:${port}`])
    return Object.assign(hub, { api: `http://127.0.0.1:${dashboardPort}/api/v1` })
  }

  library() {
    return libraryOf(this.checkout)
  }

  async connect(options: object = {}) {
    return this.own(await (await this.library()).connectCluster({ connect: this.connectString, ...options }))
  }

  /** Closes the object with the stage. */
  own<T extends { close(): unknown }>(opened: T): T {
    this.#opened.unshift(opened)
    return opened
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const opened of this.#opened) await opened.close()
    for (const each of this.#processes.toReversed()) await each.terminate(2_000)
    await this.#folder.remove()
  }
}

export async function printed(child: TestProcess, text: string): Promise<void> {
  await eventually(() => !child.isRunning || (child.stdout + child.stderr).includes(text), {
    what: `'${text}'`,
  })
  expect(child.stdout + child.stderr).toContain(text)
}

/** Resolves to the standard output of a process that must succeed. */
export async function outputOf(child: TestProcess): Promise<string> {
  expect((await child.ended).code, child.stderr).toBe(0)
  return child.stdout.trim()
}

export async function statusOf(url: string, init: RequestInit = {}): Promise<number> {
  return (await fetch(url, { redirect: 'manual', ...init })).status
}

/** Gives a test its own `stage`, and prints the logs of the stage's processes if the test fails. */
export const test = base.extend<{ stage: Stage }>({
  stage: async ({ onTestFailed }, use) => {
    await using stage = new Stage()
    onTestFailed(() => void process.stderr.write(stage.logs))
    await use(stage)
  },
})
