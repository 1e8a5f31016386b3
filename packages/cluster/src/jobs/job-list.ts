import { UnimplementedError, type PersistentWatch, type Watcher, type ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import { untilAnswered } from '../base/znodes/until-answered.ts'

export interface JobListHandler {
  onCreated(jobId: string): void
  /** These are all jobs. Some of them may be new. */
  onListed(jobIds: readonly string[]): Promise<void>
  onFailure(error: unknown): void
}

/**
 * Reports new jobs. A recursive watch names each new job, so only the start and a gap in the events need a listing.
 * Servers before 3.6 have no such watch. There, each change of the list causes a listing.
 */
export class JobList {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #handler: JobListHandler
  readonly #closing = new AbortController()
  readonly #onChange: Watcher = () => this.#listLater()
  #watch: PersistentWatch | undefined
  #isListing = false
  #mustListAgain = false

  constructor(zk: ZooKeeper, path: string, handler: JobListHandler) {
    this.#zk = zk
    this.#path = path
    this.#handler = handler
  }

  /** Resolves when the handler has taken the first listing. */
  async start(): Promise<void> {
    try {
      await untilAnswered(this.#zk, () => this.#setWatch(), this.#closing.signal)
    } catch (error) {
      if (!this.#isClosed) throw error
    }
    const listing = this.#list()
    if (this.#watch !== undefined) this.#follow(this.#watch).catch((error: unknown) => this.#fail(error))
    await listing
  }

  close(): void {
    this.#closing.abort()
    void this.#watch?.close()
    this.#zk.forgetWatcher(this.#path, this.#onChange)
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  async #setWatch(): Promise<void> {
    try {
      // Without known descendants, a reconnect compares only the stat of the list.
      this.#watch = await this.#zk.watch(this.#path, { recursive: true, known: () => [] })
      if (this.#isClosed) this.close()
    } catch (error) {
      // `UsageError`: the program has another kind of watch on this path, in the same session.
      if (!(error instanceof UnimplementedError || error instanceof UsageError)) throw error
    }
  }

  async #follow(watch: PersistentWatch): Promise<void> {
    try {
      for await (const { type, path } of watch) {
        if (this.#isClosed) return
        if (path === this.#path) this.#listLater()
        else if (type === 'nodeCreated' && parentPath(path) === this.#path)
          this.#handler.onCreated(baseName(path))
      }
    } catch (error) {
      // The client has moved to an older server.
      if (!(error instanceof UnimplementedError)) throw error
      this.#watch = undefined
      this.#listLater()
    }
  }

  /** Only one listing runs at a time. A change meanwhile starts another one afterwards. */
  async #list(): Promise<void> {
    this.#mustListAgain = true
    if (this.#isListing) return
    this.#isListing = true
    while (this.#mustListAgain && !this.#isClosed) {
      this.#mustListAgain = false
      const watch = this.#watch === undefined ? this.#onChange : undefined
      const { children } = await this.#zk.getChildren(this.#path, { watch })
      if (!this.#isClosed) await this.#handler.onListed(children)
    }
    this.#isListing = false
  }

  #listLater(): void {
    this.#list().catch((error: unknown) => this.#fail(error))
  }

  #fail(error: unknown): void {
    if (!this.#isClosed) this.#handler.onFailure(error)
  }
}
