import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { eventually, type TestProcess } from '@conclave/testing'
import type { InstalledExample } from './examples.ts'
import { addressOf, CONCLAVE, Hosts } from './hosts.ts'

/** The host of the hub and of the driver. The hosts before it may run the example. */
const EDGE = 3
const PATIENCE = { timeoutMs: 120_000, everyMs: 250 }

type CommandTable = Record<string, (...args: never[]) => unknown>

export interface SitePlan {
  readonly hosts: number
  /** The flags of `conclave up` on each host. */
  readonly flags: readonly string[]
  /** A script and its arguments. It gets the path of a Unix socket first, answers commands there, and prints `ready`. */
  readonly driver: readonly [string, ...string[]]
}

/** An example on up to three hosts, with one hub, and a driver that calls it. All hosts reach PostgreSQL through its Unix socket. */
export class ExampleSite<Commands extends CommandTable> implements AsyncDisposable {
  readonly hosts: Hosts = new Hosts(EDGE + 1)
  #example: InstalledExample | undefined
  #hub: TestProcess | undefined
  #operator = ''

  get hubPid(): number {
    return this.#hub!.pid
  }

  get example(): InstalledExample {
    return this.#example!
  }

  get #socket(): string {
    return join(this.example.folder, 'driver.socket')
  }

  /** The site disposes of the example. */
  async run(example: InstalledExample, { hosts, flags, driver: [script, ...args] }: SitePlan): Promise<void> {
    this.#example = example
    const { folder: cwd, postgres } = example
    const init = [CONCLAVE[1]!, 'hub', 'init', '--address', `${addressOf(EDGE)}:7000`]
    const made = execFileSync(process.execPath, init, { encoding: 'utf8' })
    const env = Object.fromEntries(
      [...made.matchAll(/^(\w+)=(.*)/gm)].map(([, name, value]) => [name!, value!]),
    )
    const hub = this.hosts.start(EDGE, [...CONCLAVE, 'hub', '--data', 'hub', '--host', addressOf(EDGE)], {
      cwd,
      env,
    })
    this.#hub = hub
    this.#operator = env['CONCLAVE_OPERATOR']!
    await eventually(() => hub.stderr.includes('The hub serves'), {
      ...PATIENCE,
      what: 'the start of the hub',
    })
    for (let host = 0; host < hosts; host++)
      this.hosts.start(host, [...CONCLAVE, 'up', ...flags, '--', process.execPath, 'app.js'], {
        cwd,
        env: {
          CONCLAVE_CONNECT: env['CONCLAVE_CONNECT']!,
          DATABASE_URL: postgres.socketUrl,
          XDG_DATA_HOME: join(cwd, `data-${host}`),
        },
      })
    await this.hosts
      .start(EDGE, [process.execPath, script, this.#socket, ...args], {
        env: { CONCLAVE_CONNECT: this.#operator, DATABASE_URL: postgres.socketUrl },
      })
      .line(line => line === 'ready' || undefined)
  }

  /** Starts a command as the operator. */
  conclave(...args: string[]): TestProcess {
    return this.hosts.start(EDGE, [...CONCLAVE, ...args], { env: { CONCLAVE_CONNECT: this.#operator } })
  }

  /** Runs a command in the driver's process. */
  async ask<Name extends keyof Commands & string>(
    name: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    const sent = request({ socketPath: this.#socket, path: `/${name}`, method: 'POST', agent: false }).end(
      JSON.stringify(args),
    )
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    const body = await text(response)
    if (response.statusCode !== 200) throw new Error(`${name} has failed: ${body}`)
    return JSON.parse(body) as Awaited<ReturnType<Commands[Name]>>
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const kill = (): unknown[] =>
      Array.from({ length: EDGE + 1 }, (_, host) => this.hosts.processesOn(host))
        .flat()
        .map(pid => process.kill(pid, 'SIGKILL'))
    // A process may end by itself after the listing.
    await eventually(() => kill().length === 0, PATIENCE)
    this.hosts[Symbol.dispose]()
    await this.#example?.[Symbol.asyncDispose]()
  }
}

/** A member's name starts with `host:pid`. */
export function pidOf(member: string): number {
  return Number(/:(\d+)-/.exec(member)![1])
}

/** Whether exactly this many members own shards, and their shares differ by at most one. */
export function isBalanced(owners: readonly string[], members: number): boolean {
  const shares = [...new Set(owners)].map(member => owners.filter(owner => owner === member).length)
  return shares.length === members && Math.max(...shares) - Math.min(...shares) <= 1
}
