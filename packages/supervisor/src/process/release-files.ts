import { existsSync, lstatSync, rmSync } from 'node:fs'
import { basename, dirname, sep } from 'node:path'
import { messageOf, movePath, realPathOf, WorkingFolder, type Logger } from '@conclave/core'
import type { FleetReleases } from '../machines/mixed-releases.ts'
import type { FirstRelease } from '../machines/release-events.ts'
import type { DiskState, ReleaseInfo } from '../machines/status.ts'
import type { ProgramOptions } from './program-options.ts'
import { haveSameRecipe, type Recipe, type Release } from '../machines/release.ts'
import { isCommand } from './node-process.ts'
import { memoryFileOf, readMemory, writeMemory, type ReleaseMemory } from './release-memory.ts'

const MAX_REJECTED = 20

/** Reads releases from this host's disk. It never copies or changes their files. */
export class ReleaseFiles {
  folder: WorkingFolder
  /** See `SupervisorSnapshot.rejectedFolder`. */
  rejectedFolder: string | undefined
  readonly #options: ProgramOptions
  readonly #logger: Logger
  readonly #hasLink: boolean
  /** Throws for a user without a home folder. The path is computed on demand, because such a user's agent must still start. */
  readonly #memoryFile: () => string
  /** The latest recipe that could be read. */
  #recipe: Recipe
  /** The recipe in the folder of the last good release, if the agent starts while another release is on disk. */
  #goodRecipe: Recipe | undefined

  constructor(options: ProgramOptions, cluster: string, logger: Logger) {
    const { name = '', recipes } = options
    this.#options = options
    this.#logger = logger
    this.#recipe = recipes?.first ?? { variables: {} }
    this.folder = new WorkingFolder(this.#recipe.folder)
    this.#hasLink = leadsThroughLink(this.folder.path)
    const { path } = this.folder
    this.#memoryFile = () => memoryFileOf(cluster, name, path)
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
        (await recipes?.read({
          relocate: path => path,
          warn: text => warnings.push(text),
          isForRestart: true,
        })) ?? this.#recipe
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

  /** Says what a restart would find. `good` is the running release. */
  inspect(good: Release, isAhead: boolean): DiskState {
    const onDisk = this.onDisk()
    const linkOf = (): DiskState['link'] => {
      if (!this.has(onDisk)) return 'missing'
      if (onDisk.path === good.path) return isAhead ? 'ahead' : 'same'
      return this.#recall().rejected.includes(onDisk.path) ? 'rejected' : 'new'
    }
    return {
      folder: onDisk.info.folder,
      link: this.comparesFolders ? linkOf() : undefined,
      goneFolder: this.#options.rollback === true && !this.has(good) ? good.info.folder : undefined,
    }
  }

  /** Resolves with the variables that the agent's next start would give the `good` release, if they differ from its own. */
  async changedAtBoot(good: Release): Promise<Recipe['variables'] | undefined> {
    const { variables } = (await this.#recipeAt(good.path)) ?? good
    return haveSameRecipe({ variables }, { variables: good.variables }) ? undefined : variables
  }

  /** Call this before `first` or `resume`. It reads the recipe of the last good release, in case that release must run. */
  async prepare(): Promise<void> {
    // A memory that is no longer updated would name an ever older release.
    if (this.#options.rollback !== true) return this.#forget()
    const { path } = this.onDisk()
    const { good = path } = this.#recall()
    if (good !== path) this.#goodRecipe = await this.#recipeAt(good)
  }

  /** Chooses the release for the agent's start. It avoids a folder that any host has rejected, unless the fleet has since committed it. */
  first({ last, rejected: rejectedElsewhere = [] }: Partial<FleetReleases>): FirstRelease {
    const onDisk = this.onDisk()
    if (this.#options.rollback !== true) return { release: onDisk }
    for (const warning of this.#unpinnedWords(onDisk)) this.#logger.log('warn', warning)
    const { good = onDisk.path, rejected } = this.#recall()
    if (good === onDisk.path || !existsSync(good)) {
      this.remember(onDisk)
      return { release: onDisk }
    }
    const lastGood = this.#releaseAt(good, this.#goodRecipe ?? this.#recipe)
    const warn = (message: string): void => this.#logger.log('warn', message, { good, onDisk: onDisk.path })
    const problem = this.has(onDisk)
      ? this.#options.recipes?.problem
      : `${this.folder.path} leads to no folder`
    if (problem !== undefined) {
      warn('the release on disk cannot start, so the agent starts the last good release')
      return { release: lastGood, problem }
    }
    const { folder } = onDisk.info
    if (last?.folder === folder) return { release: onDisk, fallback: lastGood }
    if (!rejected.includes(onDisk.path) && !rejectedElsewhere.includes(folder)) {
      warn('the agent starts the release on disk, although no restart has accepted it')
      return { release: onDisk, fallback: lastGood }
    }
    warn('the release on disk was rejected, so the agent starts the last good release')
    this.remember(lastGood, onDisk)
    const isExpected = rejected.includes(onDisk.path)
    const reason = isExpected ? `${folder} was rejected` : `another host has rejected ${folder}`
    return { release: lastGood, skipped: { reason, isExpected } }
  }

  /** Chooses the release for a start without servers. Nobody can say whether the fleet has accepted a new folder, so a pinned release stays. */
  resume(committed: ReleaseInfo): FirstRelease {
    const onDisk = this.onDisk()
    const { good = onDisk.path } = this.#recall()
    const hasMoved = good !== onDisk.path && existsSync(good)
    if (hasMoved)
      this.#logger.log('warn', 'the agent starts the last good release instead of the release on disk', {
        good,
        onDisk: onDisk.path,
      })
    const release = hasMoved ? this.#releaseAt(good, this.#goodRecipe ?? this.#recipe) : onDisk
    const reason = `no server can say whether a restart has accepted ${onDisk.info.folder}`
    return {
      release: release.info.folder === committed.folder ? { ...release, info: committed } : release,
      skipped: hasMoved ? { reason, isExpected: true } : undefined,
    }
  }

  /** A file that cannot be written only costs the memory, so it stops nothing. */
  remember(good: Release, rejected?: Release, mayRetry: boolean = false): void {
    const paths = new Set(this.#recall().rejected)
    if (rejected !== undefined && !mayRetry) paths.add(rejected.path)
    paths.delete(good.path)
    if (rejected?.path !== good.path) this.rejectedFolder = rejected?.info.folder
    try {
      const memory = { link: this.folder.path, good: good.path, rejected: [...paths].slice(-MAX_REJECTED) }
      writeMemory(this.#memoryFile(), memory)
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

  #recall(): ReleaseMemory {
    try {
      if (this.#options.rollback === true) return readMemory(this.#memoryFile())
    } catch {
      // The user has no home folder, or the file has a newer format. `remember` warns of both.
    }
    return { rejected: [] }
  }

  #forget(): void {
    try {
      rmSync(this.#memoryFile(), { force: true })
    } catch {
      // An agent without `rollback` may have no folder for its state.
    }
  }

  /** Reads the recipe as if the link led to this real path. Resolves with `undefined` if that fails. */
  async #recipeAt(path: string): Promise<Recipe | undefined> {
    const [from, to] = withoutCommonEnd(this.onDisk().path, path)
    const relocate = (file: string): string => movePath(file, from, to)
    return this.#options.recipes?.read({ relocate, warn: () => {} }).catch(() => undefined)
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

/** A link that dangles counts too. */
function leadsThroughLink(path: string): boolean {
  if (existsSync(path) || dirname(path) === path) return path !== realPathOf(path)
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined || leadsThroughLink(dirname(path))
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
