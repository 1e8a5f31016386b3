import { execFileSync } from 'node:child_process'
import { chownSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'

const NOBODY = 65_534
/** Tests load this file from its source, and benchmarks from `dist`. */
const ROOT = fileURLToPath(import.meta.url.replace(/bench\/(dist\/)?support\/[^/]+$/, ''))

export interface Postgres {
  readonly url: string
  /** Works from all network namespaces. */
  readonly socketUrl: string
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts an empty PostgreSQL on the loopback address. */
export async function startPostgres(): Promise<Postgres> {
  const folder = temporaryFolder()
  // PostgreSQL refuses to run as root, and another user may be unable to read root's clone.
  const isRoot = process.getuid?.() === 0
  execFileSync('cp', ['-RH', join(ROOT, '.cache/programs/postgres'), folder.path])
  if (isRoot) chownSync(folder.path, NOBODY, NOBODY)
  const user = isRoot ? ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'] : []
  const run = (program: string, ...args: string[]): TestProcess =>
    new TestProcess('env', ['LC_ALL=C', ...user, `postgres/run/${program}`, '-D', 'data', ...args], {
      cwd: folder.path,
    })
  const initdb = run('initdb', '--username=test', '--auth=trust', '--encoding=UTF8', '--no-sync')
  if ((await initdb.ended).code !== 0) throw new Error(`initdb has failed: ${initdb.stderr}`)
  const port = await freePort()
  const postgres = run('postgres', '-h', '127.0.0.1', '-p', String(port), '-k', folder.path, '-F')
  await eventually(() => !postgres.isRunning || postgres.stderr.includes('ready to accept connections'))
  if (!postgres.isRunning) throw new Error(`PostgreSQL has not started: ${postgres.stderr}`)
  return {
    url: `postgres://test@127.0.0.1:${port}/postgres`,
    socketUrl: `postgres://test@localhost:${port}/postgres?host=${encodeURIComponent(folder.path)}`,
    async [Symbol.asyncDispose]() {
      postgres.signal('SIGQUIT')
      await postgres.ended
      await folder.remove()
    },
  }
}
