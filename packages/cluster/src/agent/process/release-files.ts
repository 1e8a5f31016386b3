import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, realpathSync, renameSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, sep } from 'node:path'
import { isRecord, messageOf, parseJson, WorkingFolder, type Logger } from '@conclave/core'
import type { FullRestart } from '../../base/znodes/restart-record.ts'
import { agentParts, type AgentOptions, type CommandAgentOptions } from '../agent-options.ts'
import { haveSameVariables, type Release } from '../supervisor/release.ts'
import { isCommand } from './node-process.ts'

const MAX_REJECTED = 20

/** The real paths that an agent remembers for its next start. */
interface Memory {
  readonly good?: string | undefined
  readonly rejected: readonly string[]
}

/** Reads releases from this host's disk. It never copies or changes their files. */
export class ReleaseFiles {
  readonly folder = new WorkingFolder()
  readonly #options: AgentOptions | CommandAgentOptions
  readonly #logger: Logger
  /** The variables at the agent's start. */
  readonly #variables: Release['variables']
  readonly #hasLink = this.folder.path !== process.cwd()
  readonly #memoryFile: string | undefined

  constructor(options: AgentOptions | CommandAgentOptions, cluster: string, logger: Logger) {
    const { rollback = false, name = '' } = options
    const key = createHash('sha256').update([cluster, name, this.folder.path].join('\n')).digest('hex')
    this.#options = options
    this.#logger = logger
    this.#variables = options.readVariables?.() ?? {}
    if (rollback && agentParts !== undefined)
      this.#memoryFile = join(agentParts.stateFolder(), `${key.slice(0, 16)}.json`)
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
    const { path } = this.folder
    return this.#releaseAt(existsSync(path) ? realpathSync(path) : path)
  }

  /** Whether the release's folder still exists. */
  has({ path }: Release): boolean {
    return existsSync(path)
  }

  /** Returns the release for a restart, or the reason why there is none. */
  resolve(): { readonly release: Release | string; readonly warnings: readonly string[] } {
    const { rollback = false, readVariables } = this.#options
    const release = this.onDisk()
    let reread: Release | string
    try {
      reread = { ...release, variables: readVariables?.() ?? {} }
    } catch (error) {
      reread = messageOf(error)
    }
    if (rollback && !existsSync(release.path))
      return { release: `the working folder ${release.path} does not exist`, warnings: [] }
    if (rollback) return { release: reread, warnings: this.#unpinnedWords(release) }
    if (typeof reread !== 'string' && haveSameVariables(release, reread)) return { release, warnings: [] }
    const warning =
      'an --env-file has changed, but the replicas keep its old values; only --rollback rereads it'
    return { release, warnings: [warning] }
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
        return this.#releaseAt(good)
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

  /** A file that cannot be written only costs the memory, so it stops nothing. */
  remember(good: Release, rejected?: Release): void {
    const file = this.#memoryFile
    if (file === undefined) return
    const paths = new Set([...this.#recall().rejected, rejected?.path ?? good.path])
    paths.delete(good.path)
    const memory: Memory = { good: good.path, rejected: [...paths].slice(-MAX_REJECTED) }
    try {
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
      const temporary = `${file}.${process.pid}`
      writeFileSync(temporary, JSON.stringify({ format: 1, ...memory }), { mode: 0o600, flush: true })
      renameSync(temporary, file)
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

  #releaseAt(path: string): Release {
    return { path, variables: this.#variables, info: { folder: basename(path) } }
  }

  /** An absolute path through the link leads to the newest files, whichever release is pinned. */
  #unpinnedWords({ path }: Release): readonly string[] {
    const link = this.folder.path
    const words = isCommand(this.#options) && link !== path ? this.#options.command : []
    return words.some(word => word.includes(link + sep) || word.endsWith(link))
      ? [`the command names a path through ${link}, which defeats a rollback; use a relative path`]
      : []
  }
}
