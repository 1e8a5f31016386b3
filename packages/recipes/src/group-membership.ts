import type { Data, ZooKeeper } from '@conclave/client'
import { checkOptions, Lifecycle, TypedEmitter, UsageError, type OptionNames } from '@conclave/core'
import { baseName, childPath } from '@conclave/protocol'
import type { CachedZnode } from './caches/cached-tree.ts'
import { TreeCache } from './caches/tree-cache.ts'
import { lend } from './lend.ts'
import { PersistentNode } from './persistent-node.ts'
import { limited, type WaitOptions } from './wait.ts'

export interface GroupMembershipOptions {
  /** The name of this member. Without it, the object only observes the group. */
  readonly id?: string | undefined
  /** The data that this member publishes to the group. Default `null`. */
  readonly data?: Data | undefined
}

/** A member of a group. */
export interface GroupMember {
  readonly id: string
  readonly data: Buffer | null
}

/** The changes of a group. */
export interface GroupMembershipEvents {
  joined: GroupMember
  /** The member has new data. */
  changed: GroupMember
  left: GroupMember
}

const OPTIONS: OptionNames<GroupMembershipOptions> = { id: true, data: true }

/**
 * A group of processes that know each other.
 *
 * Guarantees: a member is in the group from `start` to `close`, or until its session ends. Each observer sees every lasting
 * change.
 *
 * Suspended: the member stays in the group until its session expires. Observers keep their last state.
 *
 * Session lost: the member leaves the group, and joins again in the next session.
 *
 * Znodes: `<path>/<id>`, ephemeral, with the data of the member, as Apache Curator's `GroupMember` makes them. Members of
 * kazoo's `Party` appear, too. A `Party` sees only members whose id contains `__party__`.
 */
export class GroupMembership {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #cache: TreeCache
  readonly #node: PersistentNode | undefined
  readonly #events = new TypedEmitter<GroupMembershipEvents>()
  readonly #lifecycle: Lifecycle

  constructor(zk: ZooKeeper, path: string, options: GroupMembershipOptions = {}) {
    checkOptions('GroupMembership', options, OPTIONS)
    const { id, data } = options
    if (id === '' || id?.includes('/'))
      throw new UsageError(`${JSON.stringify(id)} cannot be the id of a member`)
    this.#zk = zk
    this.#path = path
    this.#lifecycle = new Lifecycle(`the group ${path}`)
    this.#node = id === undefined ? undefined : new PersistentNode(zk, childPath(path, id), { data })
    this.#cache = new TreeCache(zk, path, { maxDepth: 1 })
    const report =
      (name: keyof GroupMembershipEvents) =>
      (znode: CachedZnode): void => {
        if (znode.path !== path) this.#events.emit(name, toMember(znode))
      }
    this.#cache.on('added', report('joined'))
    this.#cache.on('changed', report('changed'))
    this.#cache.on('removed', report('left'))
  }

  /** The data of each member, by id. */
  get members(): ReadonlyMap<string, Buffer | null> {
    const znodes = [...this.#cache.current.values()].filter(({ path }) => path !== this.#path)
    return new Map(znodes.map(toMember).map(({ id, data }) => [id, data]))
  }

  /** Calls the listener at each event of that name. The returned function removes the listener. */
  on<Name extends keyof GroupMembershipEvents>(
    name: Name,
    listener: (member: GroupMembershipEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Joins the group. Resolves when `members` is complete. Rejects if the server refuses it, which closes the object. */
  async start(options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.start()
    try {
      await limited(this.#zk.platform.clock, `joining ${this.#path}`, options, async signal => {
        await this.#node?.start({ signal })
        await this.#cache.start({ signal })
      })
    } catch (error) {
      this.close().catch(() => {})
      throw error
    }
  }

  /** Changes the data that this member publishes to the group. */
  async setData(data: Data, options: WaitOptions = {}): Promise<void> {
    if (this.#node === undefined) throw new UsageError('an observer of a group has no data')
    await this.#node.setData(data, options)
  }

  /** Leaves the group. Resolves when the others can see that this member has left. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      await Promise.all([this.#node?.close(), this.#cache.close()])
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function toMember({ path, data }: CachedZnode): GroupMember {
  return { id: baseName(path), data: lend(data) }
}
