import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '@conclave/testing'
import { startPostgres, type Postgres } from './postgres.ts'

/** Tests load this file from its source, and benchmarks from `dist`. */
const ROOT = fileURLToPath(import.meta.url.replace(/bench\/(dist\/)?support\/[^/]+$/, ''))
const PG = join(ROOT, '.cache/programs/pg/node_modules/pg')

interface Database {
  query<Row>(text: string): Promise<{ readonly rows: Row[] }>
  end(): Promise<void>
}

export interface Counters extends AsyncDisposable {
  /** Contains `app.js`. */
  readonly folder: string
  readonly postgres: Postgres
  readonly database: Database
}

/** Installs `examples/counters` beside an empty PostgreSQL. It needs the programs `pg` and `postgres`. */
export async function installCounters(rewrite: (code: string) => string = code => code): Promise<Counters> {
  const [folder, postgres] = [temporaryFolder(), await startPostgres()]
  const read = (name: string): string => readFileSync(join(ROOT, 'examples/counters', name), 'utf8')
  writeFileSync(join(folder.path, 'app.js'), rewrite(read('app.js')))
  writeFileSync(join(folder.path, 'package.json'), read('package.json'))
  mkdirSync(join(folder.path, 'node_modules'))
  symlinkSync(join(ROOT, 'packages/conclave'), join(folder.path, 'node_modules/conclave'))
  symlinkSync(PG, join(folder.path, 'node_modules/pg'))
  const { Pool } = createRequire(import.meta.url)(PG) as { Pool: new (options: object) => Database }
  const database = new Pool({ connectionString: postgres.url })
  return {
    folder: folder.path,
    postgres,
    database,
    async [Symbol.asyncDispose]() {
      await database.end()
      await postgres[Symbol.asyncDispose]()
      await folder.remove()
    },
  }
}
