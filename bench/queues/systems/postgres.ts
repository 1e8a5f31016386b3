import { execFileSync } from 'node:child_process'
import { chownSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, temporaryFolder, TestProcess } from '@conclave/testing'
import type { PeerServer } from '../../cluster/job-peers.ts'
import { inCache } from '../harness/install.ts'

/** The user and the group `nobody`. PostgreSQL refuses to run as root. */
const NOBODY = 65_534

/** `fsync` and `synchronous_commit` are on by default. */
const SETTINGS = {
  listen_addresses: '127.0.0.1',
  unix_socket_directories: '',
  // Each slot of Graphile Worker has a connection, and each of 20 producers a pool.
  max_connections: 500,
  // The table stays in memory, and no checkpoint falls into a turn.
  shared_buffers: '512MB',
  max_wal_size: '4GB',
  random_page_cost: 1.1,
  // Compiling would take longer than these queries.
  jit: 'off',
}

export async function startPostgres(): Promise<PeerServer> {
  const folder = temporaryFolder()
  const isRoot = process.getuid?.() === 0
  let home = inCache('programs', 'postgres')
  if (isRoot) {
    // `nobody` may be unable to read root's clone.
    execFileSync('cp', ['-RH', home, folder.path])
    home = join(folder.path, 'postgres')
    chownSync(folder.path, NOBODY, NOBODY)
  }
  const run = (program: string, args: readonly string[]): TestProcess => {
    const user = isRoot ? ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'] : []
    const command = [join(home, 'run', program), '-D', join(folder.path, 'data'), ...args]
    return new TestProcess('env', ['LC_ALL=C', ...user, ...command], { cwd: folder.path })
  }

  const initdb = run('initdb', ['--username=bench', '--auth=trust', '--encoding=UTF8', '--no-sync'])
  if ((await initdb.ended).code !== 0) throw new Error(`initdb failed: ${initdb.stderr}`)
  const port = await freePort()
  const settings = Object.entries({ ...SETTINGS, port }).map(([name, value]) => `--${name}=${value}`)
  const postgres = run('postgres', settings)
  await eventually(() => !postgres.isRunning || postgres.stderr.includes('ready to accept connections'))
  if (!postgres.isRunning) throw new Error(`PostgreSQL did not start: ${postgres.stderr}`)
  return {
    port,
    pid: postgres.pid,
    async [Symbol.asyncDispose]() {
      // The immediate shutdown, without a checkpoint.
      postgres.signal('SIGQUIT')
      await postgres.ended
      await folder.remove()
    },
  }
}
