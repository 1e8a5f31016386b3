import { execFile } from 'node:child_process'
import { readdir, readFile, readlink } from 'node:fs/promises'
import { parseLsof } from '../access/socket-tables.ts'

const LSOF_TIMEOUT_MS = 2_000
/** The state of a listening socket in `/proc/net/tcp`. */
const LISTEN = '0A'

/** Resolves with the TCP ports on which these processes listen. A negative ID stands for a group. Never rejects. */
export async function listeningPortsOf(ids: readonly number[]): Promise<readonly number[]> {
  const [first] = ids
  if (first === undefined || process.platform === 'win32') return []
  return first < 0 ? portsOfGroup(-first) : portsInProc(ids)
}

async function portsInProc(pids: readonly number[]): Promise<readonly number[]> {
  const read = (table: string): Promise<string> => readFile(`/proc/net/${table}`, 'latin1').catch(() => '')
  const [tables, files] = await Promise.all([
    Promise.all(['tcp', 'tcp6'].map(read)),
    Promise.all(pids.map(openFilesOf)),
  ])
  const open = new Set(files.flat())
  return tables
    .flatMap(table => table.split('\n'))
    .flatMap(line => {
      if (!line.includes(` ${LISTEN} `)) return []
      const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
      return state === LISTEN && open.has(`socket:[${inode}]`) ? Number.parseInt(local.slice(-4), 16) : []
    })
}

async function openFilesOf(pid: number): Promise<readonly string[]> {
  const names = await readdir(`/proc/${pid}/fd`).catch(() => [])
  return Promise.all(names.map(name => readlink(`/proc/${pid}/fd/${name}`).catch(() => '')))
}

function portsOfGroup(group: number): Promise<readonly number[]> {
  const args = ['-nPw', '-a', `-g${group}`, '-iTCP', '-sTCP:LISTEN', '-Fn']
  const env = { PATH: '/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin' }
  return new Promise(resolve => {
    execFile('lsof', args, { env, timeout: LSOF_TIMEOUT_MS }, (_error, output) =>
      resolve(parseLsof(output).map(({ local }) => local.port)),
    )
  })
}
