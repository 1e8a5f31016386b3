import { Permission, type Acl } from '@conclave/protocol'
import type { Operations } from '../operations.ts'
import { InvalidAclError, NoNodeError } from '../server-errors.ts'

/** `SequenceCounters` reads the counter of a parent, and deletes children. */
const FOR_CHILDREN = Permission.create | Permission.delete | Permission.read
const NEEDED = Permission.create | Permission.delete | Permission.admin
const FOR_THIS_CLIENT: Acl = { perms: NEEDED, scheme: 'auth', id: '' }
const FOR_EVERYBODY: Acl = { perms: NEEDED, scheme: 'world', id: 'anyone' }

/** The maximum number of requests in flight. */
const WINDOW = 64

/**
 * An access list can forbid the import to create the children of its znode. Such a list gets one more entry until the
 * import ends. The entry is for the identities of this client, or for everybody if the client has none.
 */
export class InterimAcls {
  /** The final access lists, by path. */
  readonly #pending = new Map<string, readonly Acl[]>()
  /** A large tree has few different lists, so its znodes share them. */
  readonly #distinct = new Map<string, readonly Acl[]>()
  /** Unknown until a server has accepted or refused `FOR_THIS_CLIENT`. */
  #entry: Acl | undefined

  /** Whether `write` may need a second attempt for this list. The children of its znode must wait for that. */
  mayRetry(acl: readonly Acl[]): boolean {
    return this.#entry === undefined && !allowsChildren(acl)
  }

  /** Calls `send` with the access list that the znode needs during the import. */
  async write(
    path: string,
    acl: readonly Acl[],
    send: (acl: readonly Acl[]) => Promise<unknown>,
  ): Promise<void> {
    if (allowsChildren(acl)) {
      await send(acl)
      this.#pending.delete(path)
      return
    }
    const entry = this.#entry ?? FOR_THIS_CLIENT
    try {
      await send([...acl, entry])
      this.#entry = entry
    } catch (error) {
      if (this.#entry !== undefined || !(error instanceof InvalidAclError)) throw error
      await send([...acl, FOR_EVERYBODY])
      this.#entry = FOR_EVERYBODY
    }
    const key = JSON.stringify(acl)
    if (!this.#distinct.has(key)) this.#distinct.set(key, acl)
    this.#pending.set(path, this.#distinct.get(key)!)
  }

  /** Sets the final lists. Nothing aborts this. After a failure, it returns the paths that are left, and the error. */
  async finish(
    zk: Pick<Operations, 'setAcl'>,
  ): Promise<{ readonly paths: readonly string[]; readonly error: unknown } | undefined> {
    const all = [...this.#pending]
    for (let start = 0; start < all.length; start += WINDOW) {
      const errors: unknown[] = []
      const set = async ([path, acl]: (typeof all)[number]): Promise<void> => {
        try {
          await zk.setAcl(path, acl)
        } catch (error) {
          if (!(error instanceof NoNodeError)) return void errors.push(error)
        }
        this.#pending.delete(path)
      }
      await Promise.all(all.slice(start, start + WINDOW).map(set))
      if (errors.length > 0) return { paths: [...this.#pending.keys()], error: errors[0] }
    }
    return undefined
  }
}

/** Whether an import of a znode with the list `final` has left the list `acl`, because it has not ended. @internal */
export function isInterimAcl(acl: readonly Acl[], final: readonly Acl[]): boolean {
  const others = acl.slice(final.length)
  return (
    others.length > 0 &&
    others.every(({ perms }) => perms === NEEDED) &&
    final.every(
      ({ perms, scheme, id }, at) =>
        acl[at]!.perms === perms && acl[at]!.scheme === scheme && acl[at]!.id === id,
    )
  )
}

function allowsChildren(acl: readonly Acl[]): boolean {
  return acl.some(({ scheme, perms }) => scheme === 'world' && (perms & FOR_CHILDREN) === FOR_CHILDREN)
}
