import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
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

export interface InstalledExample extends AsyncDisposable {
  /** Contains `app.js`. */
  readonly folder: string
  readonly postgres: Postgres
  readonly database: Database
}

/** The packages that each example needs besides `pg`. The program `yjs` has them. */
const PACKAGES = { counters: [], documents: ['esbuild', 'lib0', 'ws', 'y-websocket', 'yjs'] }

export type ExampleName = keyof typeof PACKAGES

/** Installs an example beside an empty PostgreSQL. It needs the programs `pg` and `postgres`. */
export async function installExample(
  name: ExampleName,
  rewrite: (code: string) => string = code => code,
): Promise<InstalledExample> {
  const [folder, postgres] = [temporaryFolder(), await startPostgres()]
  const app = join(folder.path, 'app.js')
  cpSync(join(ROOT, 'examples', name), folder.path, { recursive: true })
  writeFileSync(app, rewrite(readFileSync(app, 'utf8')))
  mkdirSync(join(folder.path, 'node_modules'))
  symlinkSync(join(ROOT, 'packages/conclave'), join(folder.path, 'node_modules/conclave'))
  symlinkSync(PG, join(folder.path, 'node_modules/pg'))
  for (const each of PACKAGES[name])
    symlinkSync(join(ROOT, '.cache/programs/yjs/node_modules', each), join(folder.path, 'node_modules', each))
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
