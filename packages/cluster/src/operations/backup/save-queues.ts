import type { Stat } from '@conclave/protocol'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { type Znode, listPaths } from '../../base/znodes/requests.ts'
import type { ZnodeCopier } from './znode-copier.ts'

/** A point in the order of all writes. */
export interface Cut {
  readonly zxid: bigint
  /** By the clock of the servers. */
  readonly atMs: number
}

/** The names of everything that the queues consisted of at one moment. */
interface Listing {
  /** A write just before that moment. */
  readonly mark: Stat
  readonly head: Znode | undefined
  /** Changes with each term. */
  readonly term: bigint | undefined
  /** Not newer than `frames`, or a leader would take the difference for lost frames. */
  readonly tally: Znode | undefined
  readonly frames: readonly string[]
  /** The generations, commits and pages. Those that the leader deletes soonest come first. */
  readonly stored: readonly string[]
}

/**
 * Saves the queues as they were at one moment, without reading their records and without help from the leader. Commits, pages
 * and frames never change, so a list of their names is a snapshot. But the leader may delete some before they are read. The next
 * pass then lists again, and reads only what is new. So the passes get shorter until one succeeds.
 */
export class QueueSaver {
  readonly #copier: ZnodeCopier
  readonly #markPath: string
  /** When each saved znode was created, by path. */
  readonly #saved = new Map<string, Cut>()
  #term: bigint | undefined

  /** `markPath` is a znode that this process may write. */
  constructor(copier: ZnodeCopier, markPath: string) {
    this.#copier = copier
    this.#markPath = markPath
  }

  /** Resolves to the moment that the backup shows by now, or to `undefined` if another pass is needed. */
  async pass(): Promise<Cut | undefined> {
    const copier = this.#copier
    const { head: headPath, inbox } = copier.layout.queues
    const listing = await copier.ask(() => this.#list())
    if (listing === undefined) return undefined
    const { mark, head, tally, frames, stored } = listing
    await this.#dropOutdated(listing)
    const missing = await this.#save([...frames, ...stored].filter(path => !this.#saved.has(path)))
    // A frame that is gone may have moved to a commit that the listing lacks.
    if (frames.some(path => missing.has(path))) return undefined
    // The leader deletes nothing that the present head needs.
    if (missing.size > 0 && (await copier.read(headPath))?.stat.mzxid !== head?.stat.mzxid) return undefined
    if (head !== undefined) await copier.save(headPath, head)
    if (tally !== undefined) await copier.save(inbox, tally)
    // This process may have paused between its write and the listing.
    let cut: Cut = { zxid: mark.mzxid, atMs: mark.mtime }
    for (const created of this.#saved.values()) if (created.zxid > cut.zxid) cut = created
    return cut
  }

  /** Saves the znodes that no pass knows. The address of the leader and the producers belong to the running processes. */
  async saveRest(): Promise<void> {
    const copier = this.#copier
    const { root, head, log, pages, inbox, keeper, producers } = copier.layout.queues
    const known = [head, log, pages, inbox, keeper, producers]
    const others = (await copier.list(root)).filter(path => !known.includes(path))
    for await (const [path, znode] of copier.walk(others)) await copier.save(path, znode)
  }

  /** Resolves to `undefined` if a fold or a new generation has come between the requests. The servers answer them in order. */
  async #list(): Promise<Listing | undefined> {
    const { zk, layout } = this.#copier
    const { head: headPath, log, pages, inbox } = layout.queues
    const [head, before, generations] = await Promise.all([
      zk.getData(headPath).catch(ignoring('NO_NODE')),
      zk.exists(log),
      listPaths(zk, log),
    ])
    // A frame moves from the inbox to a commit, and the parts of a commit are among the pages before the commit exists.
    const [mark, tally, frames, commits, pagePaths, after, headAfter] = await Promise.all([
      zk.setData(this.#markPath, null),
      zk.getData(inbox).catch(ignoring('NO_NODE')),
      listPaths(zk, inbox),
      Promise.all(generations.map(path => listPaths(zk, path))),
      listPaths(zk, pages),
      zk.exists(log),
      zk.exists(headPath),
    ])
    if (before?.pzxid !== after?.pzxid || head?.stat.mzxid !== headAfter?.mzxid) return undefined
    return {
      mark,
      head,
      term: after?.mzxid,
      tally,
      frames,
      stored: [...generations, ...commits.flat(), ...pagePaths],
    }
  }

  async #dropOutdated({ term, frames, stored }: Listing): Promise<void> {
    const copier = this.#copier
    const listed = new Set([...frames, ...stored])
    const outdated = [...this.#saved.keys()].filter(path => !listed.has(path))
    // A new leader may use the name of a page that its predecessor has written in vain.
    if (term !== this.#term) {
      for (const [path, { zxid }] of this.#saved)
        if (listed.has(path) && (await copier.ask(() => copier.zk.exists(path)))?.czxid !== zxid)
          outdated.push(path)
    }
    this.#term = term
    for (const path of outdated) {
      this.#saved.delete(path)
      await copier.drop(path)
    }
  }

  /** Returns the paths that are gone. */
  async #save(paths: readonly string[]): Promise<ReadonlySet<string>> {
    const missing = new Set<string>()
    for await (const [path, znode] of this.#copier.readAll(paths)) {
      if (znode === undefined) missing.add(path)
      else {
        this.#saved.set(path, { zxid: znode.stat.czxid, atMs: znode.stat.ctime })
        await this.#copier.save(path, znode)
      }
    }
    return missing
  }
}
