import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { folderOf } from '../../scripts/programs.mjs'

/** Returns Porcupine's verdict for each object of a journal: `Ok`, `Illegal`, or `Unknown` after a timeout. */
export async function checkJournal(journal: string): Promise<Record<string, string>> {
  const modules = folderOf('porcupine')
  const offline = {
    GOMODCACHE: modules,
    GOCACHE: join(modules, 'build'),
    GOPROXY: 'off',
    GOTOOLCHAIN: 'local',
  }
  const { stdout } = await promisify(execFile)('go', ['run', '-buildvcs=false', '.', journal], {
    cwd: fileURLToPath(new URL('./porcupine', import.meta.url)),
    env: { ...process.env, ...offline },
  })
  return JSON.parse(stdout)
}
