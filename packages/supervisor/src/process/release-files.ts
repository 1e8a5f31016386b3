import { createHash } from 'node:crypto'
import { existsSync, lstatSync, readFileSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import {
  isRecord,
  messageOf,
  movePath,
  parseJson,
  realPathOf,
  WorkingFolder,
  type Logger,
} from '@conclave/core'
import type { FullRestart, ReleaseInfo } from '../machines/status.ts'
import type { ProgramOptions } from './program-options.ts'
import type { Recipe, Release } from '../machines/release.ts'
import { isCommand } from './node-process.ts'
import { stateFolder, writeStateFile } from './state-file.ts'

const MAX_REJECTED = 20

/** The real paths that an agent remembers for its next start. */
interface Memory {
  readonly good?: string | undefined
  readonly rejected: readonly string[]
}

/** Reads releases from this host's disk. It never copies or changes their files. */
export class ReleaseFiles {
  folder: WorkingFolder
  readonly #options: ProgramOptions
  readonly #logger: Logger
  readonly #hasLink: boolean
  readonly #memoryFile: string | undefined
  /** The latest recipe that could be read. */
  #recipe: Recipe
  /** The recipe in the folder of the last good release, if the agent starts while another release is on disk. */
  #goodRecipe: Recipe | undefined

  constructor(options: ProgramOptions, cluster: string, logger: Logger) {
    const { rollback = false, name = '', recipes } = options
    this.#options = options
    this.#logger = logger
    this.#recipe = recipes?.first ?? { variables: {} }
    this.folder = new WorkingFolder(this.#recipe.folder)
    this.#hasLink = this.folder.path !== realPathOf(this.folder.path)
    const key = createHash('sha256').update([cluster, name, this.folder.path].join('\n')).digest('hex')
    if (rollback) this.#memoryFile = join(stateFolder(), `${key.slice(0, 16)}.json`)
  }

  /** How to run the files on disk. */
  get recipe(): Recipe {
    return this.#recipe
  }

  /**
   * Whether another folder name on another host means another release. That needs a link, because hosts may install a program
   * anywhere. Unnamed agents may even run different programs.
   */
  get comparesFolders(): boolean {
    const { name, rollback = false } = this.#options
    return this.#hasLink && (name !== undefined || rollback)
  }

  /** The files that the working folder's name leads to now. */
  onDisk(): Release {
    return this.#releaseAt(realPathOf(this.folder.path), this.#recipe)
  }

  /** Whether the release's folder still exists. */
  has({ path }: Release): boolean {
    return existsSync(path)
  }

  /** Returns the release for a restart, or the reason why there is none. Never rejects. */
  async resolve(): Promise<{ readonly release: Release | string; readonly warnings: readonly string[] }> {
    const { rollback = false, recipes } = this.#options
    const warnings: string[] = []
    try {
      this.#recipe =
        (await recipes?.read({ relocate: path => path, warn: text => warnings.push(text) })) ?? this.#recipe
    } catch (error) {
      return { release: messageOf(error), warnings }
    }
    const { folder = this.folder.path } = this.#recipe
    if (folder !== this.folder.path) this.folder = new WorkingFolder(folder)
    const release = this.onDisk()
    if (!rollback) return { release, warnings }
    if (!this.has(release)) return { release: `the working folder ${release.path} does not exist`, warnings }
    return { release, warnings: [...warnings, ...this.#unpinnedWords(release)] }
  }

  /** Call this before `first` or `resume`. It reads the recipe of the last good release, in case that release must run. */
  async prepare(): Promise<void> {
    const { path } = this.onDisk()
    const { good = path, rejected } = this.#recall()
    if (good === path || !(rejected.includes(path) || this.#options.startOffline === true)) return
    const [from, to] = withoutCommonEnd(path, good)
    const relocate = (file: string): string => movePath(file, from, to)
    this.#goodRecipe = await this.#options.recipes?.read({ relocate, warn: () => {} }).catch(() => undefined)
  }

  /** Chooses the release for the agent's start. It avoids a rejected folder, unless the fleet has since committed it. */
  first(last: FullRestart | undefined): Release {
    const onDisk = this.onDisk()
    if (this.#options.rollback !== true) return onDisk
    for (const warning of this.#unpinnedWords(onDisk)) this.#logger.log('warn', warning)
    const { good = onDisk.path, rejected } = this.#recall()
    if (good !== onDisk.path && last?.folder !== onDisk.info.folder) {
      const fields = { good, onDisk: onDisk.path }
      if (rejected.includes(onDisk.path) && existsSync(good)) {
        this.#logger.log(
          'warn',
          'the release on disk was rejected, so the agent starts the last good release',
          fields,
        )
        return this.#releaseAt(good, this.#goodRecipe ?? this.#recipe)
      }
      this.#logger.log(
        'warn',
        'the agent starts the release on disk, although no restart has accepted it',
        fields,
      )
    }
    this.remember(onDisk)
    return onDisk
  }

  /** Chooses the release for a start without servers. Nobody can say whether the fleet has accepted a new folder, so a pinned release stays. */
  resume(committed: ReleaseInfo): Release {
    const onDisk = this.onDisk()
    const { good = onDisk.path } = this.#recall()
    const hasMoved = good !== onDisk.path && existsSync(good)
    if (hasMoved)
      this.#logger.log('warn', 'the agent starts the last good release instead of the release on disk', {
        good,
        onDisk: onDisk.path,
      })
    const release = hasMoved ? this.#releaseAt(good, this.#goodRecipe ?? this.#recipe) : onDisk
    return release.info.folder === committed.folder ? { ...release, info: committed } : release
  }

  /** A file that cannot be written only costs the memory, so it stops nothing. */
  remember(good: Release, rejected?: Release): void {
    const file = this.#memoryFile
    if (file === undefined) return
    const paths = new Set([...this.#recall().rejected, rejected?.path ?? good.path])
    paths.delete(good.path)
    const memory: Memory = { good: good.path, rejected: [...paths].slice(-MAX_REJECTED) }
    try {
      writeStateFile(file, JSON.stringify({ format: 1, ...memory }))
    } catch (error) {
      this.#logger.log(
        'warn',
        'the agent cannot remember its release, so it may start a rejected one after a reboot',
        {
          error: messageOf(error),
        },
      )
    }
  }

  #recall(): Memory {
    try {
      const value = parseJson(readFileSync(this.#memoryFile!))
      const { good, rejected } = isRecord(value) ? value : {}
      if (typeof good === 'string' && Array.isArray(rejected))
        return { good, rejected: rejected.filter(path => typeof path === 'string') }
    } catch {
      // The agent has not run here before.
    }
    return { rejected: [] }
  }

  #releaseAt(path: string, { variables, command, conventions }: Recipe): Release {
    const link = this.folder.path
    return {
      path,
      variables,
      command: command?.map(word => movePath(word, link, path)),
      conventions,
      info: { folder: basename(targetOf(link, path)) },
    }
  }

  /** An absolute path through the link leads to the newest files, whichever release is pinned. */
  #unpinnedWords({ path, command }: Release): readonly string[] {
    const link = this.folder.path
    const words = isCommand(this.#options) && link !== path ? (command ?? this.#options.command) : []
    return words.some(word => word.includes(link + sep) || word.endsWith(link))
      ? [`the command names a path through ${link}, which defeats a rollback; use a relative path`]
      : []
  }
}

/** Removes the last names of two paths as long as they are equal. */
function withoutCommonEnd(a: string, b: string): readonly [string, string] {
  const isShared = a !== b && basename(a) === basename(b) && basename(a) !== ''
  return isShared ? withoutCommonEnd(dirname(a), dirname(b)) : [a, b]
}

/** Returns the folder that the last link in `name` leads to, such as `releases/v2` for `current/api`. `path` is the real path. */
function targetOf(name: string, path: string): string {
  const [link, target] = withoutCommonEnd(name, path)
  return lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true ? target : path
}
