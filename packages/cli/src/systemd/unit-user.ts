import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { run } from './run.ts'

/** Debian's home folder for users who must not have one. */
const NO_HOME = '/nonexistent'

export interface User {
  readonly uid: number
  readonly gid: number
}

export interface Account extends User {
  readonly home: string
}

/** Creates a system user, unless the name exists. */
export function provideUser(name: string): Account {
  if (spawnSync('id', [name]).status !== 0) {
    const hasGroup = spawnSync('getent', ['group', name]).status === 0
    run('useradd', '--system', '--create-home', ...(hasGroup ? ['--gid', name] : []), name)
  }
  const [, , uid, gid, , home] = run('getent', 'passwd', name).split(':')
  return { uid: Number(uid), gid: Number(gid), home: home! }
}

/** Creates a missing home folder. Returns whether the user can keep files there. */
export function provideHome(account: Account): boolean {
  const { uid, gid, home } = account
  if (!home.startsWith('/') || home === NO_HOME) return false
  provideFolder(home, account)
  return spawnSync('mkdir', ['-p', `${home}/.local/share`], { uid, gid, cwd: '/' }).status === 0
}

/** Creates a private folder for a user, unless the path exists. */
export function provideFolder(path: string, { uid, gid }: User): void {
  if (!existsSync(path)) run('install', '-d', '-m', '700', '-o', String(uid), '-g', String(gid), path)
}

/** Runs `work` with a user's rights, so that root neither owns new files nor follows that user's links. Nothing else may run meanwhile. */
export async function asUser<T>({ uid, gid }: User, work: () => Promise<T>): Promise<T> {
  process.setegid!(gid)
  process.seteuid!(uid)
  try {
    return await work()
  } finally {
    process.seteuid!(process.getuid!())
    process.setegid!(process.getgid!())
  }
}
