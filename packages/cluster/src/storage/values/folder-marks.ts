// A copy of the servers' data has the id of its original, so on one host both use the same folder of large values. A
// value's name includes its hash, so only a sweep can do harm there. Each node therefore keeps a "mark" beside the
// folder: a file that lists the values which its cluster no longer needs. The node renews the mark under a new name,
// which the servers record first. So a mark that the servers do not know comes from another history.

import { parseJson, uuid } from '@conclave/core'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { type ListedValue, keyOf } from '../store/unused-values.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { LOOK_MS } from './copies-machine.ts'

/** A mark older than this is "silent". A running node renews its mark sooner. */
export const SILENT_MS: number = 3 * LOOK_MS
const TOUCH_MS = 1_000
/**
 * The servers keep at most this many marks, because lost hosts never remove theirs. A forgotten mark only keeps some files
 * longer.
 */
const MAX_MARKS = 2_000
/** The suffix of a mark whose node has left. */
const ENDED = '.ended'
/**
 * The suffix of a file beside a silent mark. The file lists the values that existed when a sweep first found
 * the mark silent.
 */
const COVERS = '.covers'

interface Mark {
  readonly name: string
  readonly file: string
  readonly isSilent: boolean
}

/** Keeps the sweep of a host from removing the large values of a copy of the cluster, or of its original. */
export class FolderMarks {
  readonly #source: ClusterSource
  readonly #folder: string
  #own: string | undefined
  /**
   * The marks at the first look. They may be foreign though the servers know them: a fresh copy knows the marks of its
   * original, whose nodes may still run.
   */
  #inherited: ReadonlySet<string> | undefined
  #renewal: Promise<void> = Promise.resolve()
  #touchedAtMs = -Infinity
  #unused: readonly string[] = []
  #hasEnded = false
  #hasWarned = false

  constructor(source: ClusterSource, valuesFolder: string) {
    this.#source = source
    this.#folder = `${valuesFolder}-marks`
  }

  /** Call this when the host gets a value. */
  touch(): void {
    const nowMs = this.#source.zk.platform.clock.nowMs()
    if (nowMs - this.#touchedAtMs < TOUCH_MS) return
    this.#touchedAtMs = nowMs
    void this.#renew()
  }

  /** Returns those of the cluster's unused files that another history may need. `listed` are all files of the host. */
  async neededByOthers<T extends ListedValue>(
    unused: readonly T[],
    listed: () => Promise<readonly T[]>,
  ): Promise<ReadonlySet<T>> {
    const { zk, layout } = this.#source
    this.#unused = unused.map(keyOf)
    await this.#renew()
    const marks = await this.#list()
    this.#inherited ??= new Set(marks.map(({ name }) => name))
    const needed = new Set<T>()
    if (marks.length > 0) await zk.sync(layout.root)
    for (const mark of marks) {
      const isKnown = (await zk.exists(`${layout.valueMarks}/${mark.name}`)) !== null
      if (isKnown && mark.isSilent && this.#own !== undefined) await this.#remove(mark.name)
      if (isKnown && (mark.isSilent || !this.#inherited.has(mark.name))) continue
      const spared = await this.#read(mark.file)
      const covered = mark.isSilent ? await this.#coveredBy(mark, listed) : undefined
      const kept = unused.filter(
        file => spared?.has(keyOf(file)) !== true && covered?.has(keyOf(file)) !== false,
      )
      for (const file of kept) needed.add(file)
      if (!isKnown && spared !== undefined && kept.length > 0) this.#warn()
    }
    return needed
  }

  /** Ends the mark, so that the next node of this host need not wait for `SILENT_MS`. Never rejects. */
  async end(): Promise<void> {
    this.#hasEnded = true
    await this.#showEnd()
  }

  async #showEnd(): Promise<void> {
    const path = `${this.#folder}/${this.#own}`
    if (this.#hasEnded && this.#own !== undefined)
      await this.#source.zk.platform.disk.rename(path, path + ENDED).catch(() => {})
  }

  /** Never rejects, because a full disk must not stop the sweep. */
  #renew(): Promise<void> {
    const { zk, layout } = this.#source
    const renew = async (): Promise<void> => {
      if (this.#hasEnded) return
      const previous = this.#own
      const name = `${Math.floor(zk.platform.clock.wallMs())}-${uuid(zk.platform.random)}`
      const register = (): Promise<unknown> => zk.create(`${layout.valueMarks}/${name}`)
      await (previous === undefined
        ? this.#prepare().then(register)
        : register().catch(() => this.#prepare().then(register)))
      try {
        await this.#write(name, this.#unused)
      } catch {
        return this.#remove(name)
      }
      this.#own = name
      await this.#showEnd()
      if (previous !== undefined) await this.#remove(previous)
    }
    return (this.#renewal = this.#renewal.then(renew).catch(() => {}))
  }

  async #prepare(): Promise<void> {
    const { zk, layout } = this.#source
    await zk.create(layout.valueMarks).catch(ignoring('NODE_EXISTS'))
    const { children } = await zk.getChildren(layout.valueMarks)
    for (const name of children.toSorted().slice(0, -MAX_MARKS))
      await zk.delete(`${layout.valueMarks}/${name}`).catch(ignoring('NO_NODE'))
  }

  async #list(): Promise<Mark[]> {
    const { disk, clock } = this.#source.zk.platform
    const files = (await disk.list(this.#folder).catch(ignoring('ENOENT'))) ?? []
    return files.flatMap(file => {
      const name = file.replace(ENDED, '')
      if (name === this.#own || !/^\d+-[\w-]+$/.test(name)) return []
      return {
        name,
        file,
        isSilent: name !== file || Math.abs(clock.wallMs() - Number.parseInt(name)) > SILENT_MS,
      }
    })
  }

  /**
   * A silent mark protects only the files that existed when it fell silent. Its history may never return, as after the
   * restore of a snapshot.
   */
  async #coveredBy(
    { name }: Mark,
    listed: () => Promise<readonly ListedValue[]>,
  ): Promise<ReadonlySet<string>> {
    const known = await this.#read(name + COVERS)
    if (known !== undefined) return known
    const keys = (await listed()).map(keyOf)
    await this.#write(name + COVERS, keys).catch(() => {})
    return new Set(keys)
  }

  async #remove(name: string): Promise<void> {
    const { zk, layout } = this.#source
    for (const suffix of ['', ENDED, COVERS])
      await zk.platform.disk.remove(`${this.#folder}/${name}${suffix}`).catch(ignoring('ENOENT'))
    await zk.delete(`${layout.valueMarks}/${name}`).catch(ignoring('NO_NODE'))
  }

  /** Resolves to `undefined` for a file that is gone or unfinished. */
  async #read(name: string): Promise<ReadonlySet<string> | undefined> {
    const file = await this.#source.zk.platform.disk
      .open(`${this.#folder}/${name}`, 'read')
      .catch(ignoring('ENOENT'))
    if (file === undefined) return undefined
    try {
      const data = Buffer.alloc(await file.sizeBytes())
      const keys = parseJson(data.subarray(0, await file.read(data, 0)))
      return Array.isArray(keys) ? new Set(keys.map(String)) : undefined
    } finally {
      await file.close()
    }
  }

  async #write(name: string, keys: readonly string[]): Promise<void> {
    const { disk } = this.#source.zk.platform
    await disk.makeFolder(this.#folder)
    const file = await disk.open(`${this.#folder}/${name}`, 'create-or-open')
    try {
      await file.truncate(0)
      await file.write(Buffer.from(JSON.stringify(keys)), 0)
    } finally {
      await file.close()
    }
    await disk.syncFolder(this.#folder)
  }

  #warn(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#source.logger.log('warn', 'large values stay for a copy or the original of this cluster', {
      advice: `if that cluster is gone for good, delete ${this.#folder}`,
    })
  }
}
