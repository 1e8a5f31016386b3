import { hubOf, NoAuthError, type ZooKeeper } from '@conclave/client'
import { parentPath } from '@conclave/protocol'
import { count } from '@conclave/host/base/wording'
import { warn } from '../../terminal/output.ts'

const MAX_NAMED = 3

/** Collects the descendants that a listing may not look into. */
export class HiddenZnodes {
  readonly paths: Set<string> = new Set()
  readonly #zk: ZooKeeper
  readonly #root: string

  constructor(zk: ZooKeeper, root: string) {
    this.#zk = zk
    this.#root = root
  }

  /** For `onHidden`. Throws `NoAuthError` for the root, because nothing would be left to show. */
  readonly add = (path: string): void => {
    if (path === this.#root) throw new NoAuthError({ operation: 'getChildren', path })
    this.paths.add(path)
  }

  /** Whether the path is a hidden znode, or lies below one. */
  covers(path: string): boolean {
    return path !== '/' && (this.paths.has(path) || this.covers(parentPath(path)))
  }

  report(): void {
    const { size } = this.paths
    if (size === 0) return
    const named = [...this.paths].sort().slice(0, MAX_NAMED).join(', ')
    const others = size > MAX_NAMED ? ` and ${count(size - MAX_NAMED, 'other znode')}` : ''
    const scope = hubOf(this.#zk)?.grant?.scope ?? 'operate'
    const advice = scope === 'operate' ? '' : "; only an operator's URL shows all znodes of a hub"
    warn(`no permission to look into ${named}${others}${advice}`)
  }
}

/** ZooKeeper's protocol can only blame an access list. If the hub has refused, this puts the true reason into the error. */
export async function explainRefusal(zk: ZooKeeper, error: unknown, isWrite: boolean): Promise<void> {
  const grant = hubOf(zk)?.grant
  if (!(error instanceof NoAuthError) || grant === undefined) return
  const { mayUse } = await import('@conclave/hub')
  // The name of the cluster opens only a few znodes to agents.
  if (mayUse(grant, '', isWrite ? 'admin' : 'read', error.path ?? '/')) return
  const subject = [error.operation, error.path].filter(part => part !== undefined).join(' ')
  const isChoice = grant.scope === 'work' && /^\/(?!zookeeper\b)/.test(error.path ?? '')
  const advice = isChoice
    ? "name a path of your application, or use an operator's URL"
    : 'use a URL with a wider scope'
  error.message = `${subject}: the hub does not permit this to the secret '${grant.name}' with the scope ${grant.scope}; ${advice}`
}
