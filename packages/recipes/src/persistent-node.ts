import {
  BadVersionError,
  ClientClosedError,
  isTransient,
  NodeExistsError,
  NoNodeError,
  type Data,
  type Watcher,
  type ZooKeeper,
} from '@conclave/client'
import {
  Backoff,
  checkOptions,
  ClosedError,
  deferred,
  Lifecycle,
  orAborted,
  sleep,
  TypedEmitter,
  type Deferred,
  type OptionNames,
} from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { awaitCleanUp } from './clean-up.ts'
import { ensureContainer } from './ensure-container.ts'
import { copyOf, lend } from './lend.ts'
import { limited, limitsOf, orGivenUp, type WaitOptions } from './wait.ts'

export interface PersistentNodeOptions {
  /** The initial data of the znode. Default `null`. */
  readonly data?: Data | undefined
  /** Creates the parent znode if it is missing. Default: a container, which disappears some time after its last child. */
  readonly ensureParent?: (() => Promise<void>) | undefined
  /**
   * Called with the data that somebody else has written to the znode. Returns the data that the znode gets. Default: the
   * znode keeps what somebody else has written, until `setData`.
   */
  readonly merge?: ((written: Buffer | null) => Data) | undefined
}

/** The events of a `PersistentNode`. */
export interface PersistentNodeEvents {
  /** The znode was created: at the start, in a new session, or after a deletion. */
  created: { readonly sessionId: bigint }
  /** The server has refused a request, for example for a missing permission. The request is retried automatically. */
  refused: Error
}

const OPTIONS: OptionNames<PersistentNodeOptions> = { data: true, ensureParent: true, merge: true }

/**
 * An ephemeral znode that is recreated whenever it disappears.
 *
 * Guarantees: from `start` to `close`, the znode exists whenever the client has a session and a server can be reached. It is
 * created again when somebody deletes it. `close` retries until the znode is gone.
 *
 * Suspended: the znode stays until the session expires. New data is written after the reconnect.
 *
 * Session lost: the znode disappears. The next session creates it again, with the newest data.
 *
 * Znodes: `<path>`, ephemeral, as Apache Curator's `PersistentNode` makes it. If two owners use one path, the later owner
 * has the znode. The earlier owner gets it back when the later one leaves.
 */
export class PersistentNode {
  /** The path of the znode. */
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #ensureParent: () => Promise<void>
  readonly #merge: PersistentNodeOptions['merge']
  readonly #events = new TypedEmitter<PersistentNodeEvents>()
  readonly #lifecycle: Lifecycle
  readonly #backoff: Backoff
  #data: Data
  /** The data last written to the znode. */
  #written: Data | undefined
  /** The version of the znode that this object has written or merged last. */
  #version: number | undefined
  /** `start` reports refusals to its caller. */
  #isStarting = true
  /** The last session that created the znode. Each of two owners of one path replaces the other only once per session. */
  #createdIn: bigint | undefined
  #isStale = false
  #working: Promise<void> | undefined
  /** The callers of `start` and `setData` who wait for the znode. */
  readonly #waiters = new Set<Deferred<'closed'>>()
  #offState = (): void => {}

  constructor(zk: ZooKeeper, path: string, options: PersistentNodeOptions = {}) {
    checkOptions('PersistentNode', options, OPTIONS)
    this.path = path
    this.#zk = zk
    this.#data = copyOf(options.data ?? null) as Data
    this.#ensureParent = options.ensureParent ?? (() => ensureContainer(zk, parentPath(path)))
    this.#merge = options.merge
    this.#lifecycle = new Lifecycle(`the persistent node ${path}`)
    this.#backoff = new Backoff(zk.platform.random)
  }

  /** The newest data. The znode gets it as soon as a server can be reached. */
  get data(): Data {
    return lend(this.#data)
  }

  /** Calls the listener at each event of that name. The returned function removes the listener. */
  on<Name extends keyof PersistentNodeEvents>(
    name: Name,
    listener: (event: PersistentNodeEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves when the znode exists. Rejects when the server refuses it, which closes the object. */
  async start(options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.start()
    this.#offState = this.#zk.on('state', change => {
      if (change.state === 'connected' && change.isNewSession) void this.#refresh()
    })
    try {
      await limited(this.#zk.platform.clock, `the creation of ${this.path}`, options, async signal => {
        const end = await orAborted(this.#refreshUntilClosed(), signal)
        if (end === 'closed') throw new ClosedError(`the persistent node ${this.path}`)
      })
    } catch (error) {
      // The caller learns why the start has failed, and not whether the clean-up fails, too.
      void this.#lifecycle.close(() => this.#remove().catch(() => {}))
      throw error
    } finally {
      this.#isStarting = false
    }
  }

  /**
   * Changes the data. Resolves when the znode has it. If the wait ends earlier, the znode gets the data later. Before `start`,
   * it only sets the initial data.
   */
  async setData(data: Data, options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.assertOpen()
    await limited(this.#zk.platform.clock, `changing ${this.path}`, limitsOf(options), async signal => {
      signal.throwIfAborted()
      // The caller may modify its buffer, and pass it again.
      this.#data = copyOf(data) as Data
      if (this.#isWanted) await orGivenUp(this.#refreshUntilClosed(), signal)
    })
  }

  /**
   * Deletes the znode. Resolves when it is gone, or after three seconds without a server. The deletion then goes on in the
   * background. Rejects if the server refuses the deletion.
   */
  close(): Promise<void> {
    return this.#lifecycle.close(this.#lifecycle.state === 'latent' ? async () => {} : () => this.#remove())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #remove(): Promise<void> {
    this.#offState()
    return awaitCleanUp(this.#zk, this.#refresh()).finally(() => {
      for (const waiter of this.#waiters) waiter.resolve('closed')
    })
  }

  /** Without a server, the loop outlasts `close`, but no caller should. */
  #refreshUntilClosed(): Promise<'closed' | void> {
    const waiter = deferred<'closed'>()
    this.#waiters.add(waiter)
    return Promise.race([this.#refresh(), waiter.promise]).finally(() => this.#waiters.delete(waiter))
  }

  get #isWanted(): boolean {
    return this.#lifecycle.state === 'started'
  }

  /** Makes the znode match this object. Only one loop runs at a time, and it also writes what changes in the meantime. */
  #refresh(): Promise<void> {
    this.#isStale = true
    this.#working ??= this.#work()
    return this.#working
  }

  async #work(): Promise<void> {
    try {
      while (this.#isStale) {
        this.#isStale = false
        try {
          await this.#reconcile()
          this.#backoff.reset()
        } catch (error) {
          this.#isStale = true
          if (this.#isOver(error)) return
          await sleep(this.#zk.platform.clock, this.#backoff.nextDelayMs())
        }
      }
    } finally {
      this.#working = undefined
    }
  }

  /** Returns whether the znode has gone with its session. Throws the errors that `start` or `close` must report. */
  #isOver(error: unknown): boolean {
    const isClosed = error instanceof ClientClosedError || this.#zk.state === 'closed'
    if (isClosed && !this.#isStarting) return true
    // Another client can change the znode between two requests.
    const isRace =
      error instanceof NoNodeError || error instanceof NodeExistsError || error instanceof BadVersionError
    if (isClosed || !(isRace || isTransient(error))) {
      if (this.#isStarting || !this.#isWanted) throw error
      this.#events.emit('refused', error as Error)
    }
    return false
  }

  readonly #onChange: Watcher = ({ type }) => {
    if (type !== 'sessionLost' && this.#isWanted) void this.#refresh()
  }

  /** Does one step towards the wanted state. After each write it looks again, because the write has triggered the watch. */
  async #reconcile(): Promise<void> {
    const zk = this.#zk
    const stat = await zk.exists(this.path, { watch: this.#isWanted ? this.#onChange : undefined })
    const { sessionId } = zk.session
    const isOwn = stat?.ephemeralOwner === sessionId
    if (!this.#isWanted) {
      if (isOwn) await zk.delete(this.path)
      return
    }
    if (isOwn && stat.version !== this.#version) await this.#mergeWritten()
    const data = this.#data
    if (isOwn) {
      if (data === this.#written) return
      const expectedVersion = this.#merge === undefined ? undefined : this.#version
      this.#version = (await zk.setData(this.path, data, { expectedVersion })).version
    } else {
      if (stat !== null) {
        // Usually an earlier session of this process has created the znode. Otherwise another owner uses the same path.
        if (this.#createdIn === sessionId) return
        await zk.delete(this.path)
      }
      await this.#ensureParent()
      this.#createdIn = sessionId
      this.#version = (await zk.create(this.path, data, { mode: 'ephemeral' })).stat.version
      this.#events.emit('created', { sessionId })
    }
    this.#written = data
    this.#isStale = true
  }

  /** Somebody else has written to the znode, or the reply to a write of this object was lost. */
  async #mergeWritten(): Promise<void> {
    if (this.#merge === undefined) return
    const { data, stat } = await this.#zk.getData(this.path)
    this.#data = this.#merge(data)
    this.#written = String(data ?? '') === String(this.#data ?? '') ? this.#data : undefined
    this.#version = stat.version
  }
}
