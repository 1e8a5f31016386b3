import { readdir, realpath, stat, type Dirent } from 'node:fs'
import { resolve, sep } from 'node:path'
import { glob as search, type GlobOptions } from 'tinyglobby'

// The library turns backslashes into slashes, and skips names with line ends. So it sees stand-ins for these characters.

const TROUBLESOME = sep === '/' ? '\\\n\r\u2028\u2029' : '\u2028\u2029'

/** Unicode reserves these characters for the internal use of programs. */
const STAND_INS = '\ufdd0\ufdd1\ufdd2\ufdd3\ufdd4'

type Callback<T> = (error: Error | null, result: T) => void

const FILE_SYSTEM = {
  readdir(path: string, options: { withFileTypes: true }, done: Callback<Dirent[]>): void {
    readdir(reveal(path), options, (error, entries) => {
      if (error !== null) return done(error, [])
      for (const entry of entries) entry.name = disguise(entry.name)
      done(error, entries)
    })
  },
  realpath: (path: string, done: Callback<string>) =>
    realpath(reveal(path), (error, real) => done(error, error === null ? disguise(real) : '')),
  stat: (path: string, done: Callback<unknown>) => stat(reveal(path), done),
} as NonNullable<GlobOptions['fs']>

/** The files that a pattern matches, relative to a folder. A pattern such as `{/a,/b}/*` gives absolute paths. */
export async function glob(pattern: string, folder: string): Promise<string[]> {
  const options = {
    cwd: disguise(resolve(folder)),
    fs: FILE_SYSTEM,
    absolute: pattern.startsWith('{/'),
    caseSensitiveMatch: process.platform !== 'win32',
  }
  return (await search(pattern, options)).map(reveal)
}

function disguise(path: string): string {
  return path.replace(
    /[\\\n\r\u2028\u2029]/g,
    character => STAND_INS[TROUBLESOME.indexOf(character)] ?? character,
  )
}

function reveal(path: string): string {
  return path.replace(/[\ufdd0-\ufdd4]/g, character => TROUBLESOME[STAND_INS.indexOf(character)] ?? character)
}
