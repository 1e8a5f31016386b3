import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { eventually, type TestProcess } from '@conclave/testing'
import { installCounters, type Counters } from '../support/counters.ts'
import { addressOf, CONCLAVE, Hosts } from '../support/hosts.ts'
import type { Commands } from './caller.ts'

const APP_HOSTS = [0, 1, 2]
const REPLICAS_PER_HOST = 2
/** The host of the hub and of the caller. */
const EDGE = 3
const CALLER = fileURLToPath(new URL('./caller.js', import.meta.url))
const PATIENCE = { timeoutMs: 120_000, everyMs: 250 }

/** The example claims a shard once for each load. */
const LOG_LOADS = `
CREATE TABLE loads (shard int);
CREATE FUNCTION log_load() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO loads VALUES (NEW.shard); RETURN NULL; END';
CREATE TRIGGER log_load AFTER UPDATE ON shards FOR EACH ROW EXECUTE FUNCTION log_load()`

/** `examples/counters` with six replicas on three hosts, and one hub. All hosts reach PostgreSQL through its Unix socket. */
export class Site implements AsyncDisposable {
  readonly hosts: Hosts = new Hosts(EDGE + 1)
  readonly count: number
  #counters: Counters | undefined
  #hub: TestProcess | undefined

  constructor(count: number) {
    this.count = count
  }

  get hubPid(): number {
    return this.#hub!.pid
  }

  get #socket(): string {
    return join(this.#counters!.folder, 'caller.socket')
  }

  async start(): Promise<void> {
    const counters = await installCounters(code => code.replace('shards(256', `shards(${this.count}`))
    this.#counters = counters
    const { folder: cwd, postgres } = counters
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
    await eventually(() => hub.stderr.includes('The hub serves'), {
      ...PATIENCE,
      what: 'the start of the hub',
    })
    for (const host of APP_HOSTS)
      this.hosts.start(
        host,
        [...CONCLAVE, 'up', '-n', String(REPLICAS_PER_HOST), '--', process.execPath, 'app.js'],
        {
          cwd,
          env: {
            CONCLAVE_CONNECT: env['CONCLAVE_CONNECT']!,
            DATABASE_URL: postgres.socketUrl,
            XDG_DATA_HOME: join(cwd, `data-${host}`),
          },
        },
      )
    await this.hosts
      .start(EDGE, [process.execPath, CALLER, this.#socket, String(this.count)], {
        env: { CONCLAVE_CONNECT: env['CONCLAVE_OPERATOR']! },
      })
      .line(line => line === 'ready' || undefined)
    await this.untilBalanced()
    await counters.database.query(LOG_LOADS)
  }

  /** Runs a command in the caller's process. */
  async ask<Name extends keyof Commands>(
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

  /** Waits until six replicas own even shares, and each shard serves. Returns the owners. */
  async untilBalanced(): Promise<string[]> {
    const owners = await eventually(
      async () => {
        const found = await this.ask('owners')
        const shares = [...new Set(found)].map(member => found.filter(owner => owner === member).length)
        const isEven = Math.max(...shares) - Math.min(...shares) <= 1
        return shares.length === APP_HOSTS.length * REPLICAS_PER_HOST && isEven && found
      },
      { ...PATIENCE, what: 'even shares' },
    )
    await this.ask('read', [...owners.keys()])
    return owners
  }

  /** Returns the shard of each load since the last call. */
  async takeLoads(): Promise<number[]> {
    const { rows } = await this.#counters!.database.query<{ shard: number }>(
      'DELETE FROM loads RETURNING shard',
    )
    return rows.map(({ shard }) => shard)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const kill = (): unknown[] =>
      [...APP_HOSTS, EDGE]
        .flatMap(host => this.hosts.processesOn(host))
        .map(pid => process.kill(pid, 'SIGKILL'))
    // A process may end by itself after the listing.
    await eventually(() => kill().length === 0, PATIENCE)
    this.hosts[Symbol.dispose]()
    await this.#counters?.[Symbol.asyncDispose]()
  }
}
