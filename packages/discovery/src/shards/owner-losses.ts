import type { ZooKeeper } from '@conclave/client'
import { follow } from '@conclave/recipes'
import { formerMarkOf, type MemberRecord, type ShardPaths } from './shard-records.ts'

/** Tells a lost member from a member that has left on purpose. The latter may still send responses until its session ends. */
export class OwnerLosses {
  readonly #zk: ZooKeeper
  readonly #paths: ShardPaths
  /** By name. A member's last record outlives its entry. */
  readonly #members = new Map<string, { record: MemberRecord }>()
  /** The sessions of former members whose mark exists, or is being read. */
  readonly #lingering = new Set<string>()

  constructor(zk: ZooKeeper, paths: ShardPaths) {
    this.#zk = zk
    this.#paths = paths
  }

  update(members: ReadonlyMap<string, MemberRecord>): void {
    for (const [name, { record }] of this.#members) {
      if (members.has(name)) continue
      this.#members.delete(name)
      if (record.session !== undefined && !this.#lingering.has(record.session))
        void this.#followMark(record.session)
    }
    for (const [name, record] of members)
      this.#members.set(name, Object.assign(this.#members.get(name) ?? {}, { record }))
  }

  /** Takes a present member. Once that member has gone, the returned function tells whether it is lost. */
  watch(name: string): () => boolean {
    const member = this.#members.get(name)!
    return () => {
      const { session, state } = member.record
      // Without a session, the member could leave no mark.
      if (session === undefined) return state !== 'leaving' && state !== 'draining'
      return !this.#lingering.has(session)
    }
  }

  async #followMark(session: string): Promise<void> {
    const path = formerMarkOf(this.#paths, session)
    this.#lingering.add(session)
    try {
      // Unlike `exists`, `getData` rejects for a missing znode, and leaves no watch behind.
      const reads = follow(this.#zk, undefined, {
        read: watch => this.#zk.getData(path, { watch }).then(() => {}),
        isSame: () => true,
      })
      for await (const _ of reads);
    } catch {
      // The mark is missing, or this client may not read it.
    }
    this.#lingering.delete(session)
  }
}
