import { fileURLToPath } from 'node:url'
import { eventually } from '@conclave/testing'
import { ExampleSite, isBalanced } from '../support/example-site.ts'
import { installExample } from '../support/examples.ts'
import type { Commands } from './caller.ts'

const CALLER = fileURLToPath(new URL('./caller.js', import.meta.url))
const PATIENCE = { timeoutMs: 120_000, everyMs: 250 }

/** The example claims a shard once for each load. */
const LOG_LOADS = `
CREATE TABLE loads (shard int);
CREATE FUNCTION log_load() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO loads VALUES (NEW.shard); RETURN NULL; END';
CREATE TRIGGER log_load AFTER UPDATE ON shards FOR EACH ROW EXECUTE FUNCTION log_load()`

/** Each load holds one of the pool's ten connections for 0.5 to 1 s, and the health check uses that pool. */
const SLOW_EDITS = [
  ['  return new Map(', "  await db.query('SELECT pg_sleep(0.5 + random() / 2)')\n$&"],
  [
    'await reachableAddress(cluster.zk))',
    "$&, { health: { check: async () => void (await db.query('SELECT 1')) } }",
  ],
] as const

/** `examples/counters` with six replicas on three hosts. With slow loads, it has two replicas, so that each has many shards. */
export class Site extends ExampleSite<Commands> {
  readonly count: number
  readonly #isSlow: boolean

  constructor(count: number, { isSlow = false } = {}) {
    super()
    this.count = count
    this.#isSlow = isSlow
  }

  get #layout(): { readonly hosts: number; readonly perHost: number } {
    return this.#isSlow ? { hosts: 2, perHost: 1 } : { hosts: 3, perHost: 2 }
  }

  async start(): Promise<void> {
    const edits = [['shards(256', `shards(${this.count}`] as const, ...(this.#isSlow ? SLOW_EDITS : [])]
    const counters = await installExample('counters', code =>
      edits.reduce((text, [before, after]) => {
        if (!text.includes(before)) throw new Error(`the example lacks ${before}`)
        return text.replace(before, after)
      }, code),
    )
    const { hosts, perHost } = this.#layout
    await this.run(counters, { hosts, flags: ['-n', String(perHost)], driver: [CALLER, String(this.count)] })
    await this.untilBalanced()
    await counters.database.query(LOG_LOADS)
  }

  /** Waits until all replicas own even shares, and each shard serves. Returns the owners. */
  async untilBalanced(): Promise<string[]> {
    const { hosts, perHost } = this.#layout
    const owners = await eventually(
      async () => {
        const found = await this.ask('owners')
        return isBalanced(found, hosts * perHost) && found
      },
      { ...PATIENCE, what: 'even shares' },
    )
    await this.ask('read', [...owners.keys()])
    return owners
  }

  /** Returns the shard of each load since the last call. */
  async takeLoads(): Promise<number[]> {
    const { rows } = await this.example.database.query<{ shard: number }>('DELETE FROM loads RETURNING shard')
    return rows.map(({ shard }) => shard)
  }
}
