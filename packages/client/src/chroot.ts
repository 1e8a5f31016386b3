import { UsageError } from '@conclave/core'
import { LOCK_BLOCK_PATH, pathProblem, TOKEN_OFFSET_PATH } from '@conclave/protocol'

/** The subtree of a client. Adds its path to every request, and removes it from every reply. */
export class Chroot {
  /** Empty for the root. */
  readonly #prefix: string

  constructor(path: string = '/') {
    const problem = pathProblem(path)
    if (problem !== undefined) throw new UsageError(`chroot ${JSON.stringify(path)}: ${problem}`)
    this.#prefix = path === '/' ? '' : path
  }

  prepend(path: string): string {
    if (this.#prefix === '' || path === TOKEN_OFFSET_PATH || path === LOCK_BLOCK_PATH) return path
    return path === '/' ? this.#prefix : this.#prefix + path
  }

  strip(path: string): string {
    const prefix = this.#prefix
    if (prefix === '' || !path.startsWith(prefix)) return path
    return path.length === prefix.length ? '/' : path.slice(prefix.length)
  }
}
