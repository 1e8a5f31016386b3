import { NoNodeError, ZooKeeper, type ConnectionLossError, type ConnectOptions } from '@conclave/client'
import { eventually, FaultProxy, type Direction } from '@conclave/testing'
import { expect, test } from 'vitest'
import { describeEachEngine, type EngineFixture } from '../support/engines.ts'

/** A fault that happens after an exact number of bytes. */
interface Fault {
  readonly name: string
  make(proxy: FaultProxy, direction: Direction): void
  /** The connection stays open, so the client notices only that the server is silent. */
  readonly isSilent?: boolean
  /** The fault only delays messages. The client must stay connected. */
  readonly isHarmless?: boolean
}

const FAULTS: readonly Fault[] = [
  { name: 'cut', make: proxy => proxy.cut() },
  { name: 'half-closed', make: (proxy, direction) => proxy.halfClose(direction) },
  { name: 'delayed', make: (proxy, direction) => proxy.delay(20, direction), isHarmless: true },
  { name: 'swallowed', make: proxy => proxy.hold(), isSilent: true },
]

const DIRECTIONS: readonly Direction[] = ['toServer', 'toClient']

/**
 * The distance between two bytes with a fault. Each message has more bytes, so each is interrupted. `npm run test:stress -- faults`
 * sets it to 1.
 */
const STEP = Number(process.env['CONCLAVE_BYTE_STEP'] ?? 11)

/** The number of parallel conversations. With a silent server, a conversation mostly waits, so there can be more. */
const AT_A_TIME = { waiting: 150, working: 8 }

/** The client notices silence after two thirds of the session timeout, and has the last third to reconnect. */
const SILENT: ConnectOptions = {
  sessionTimeoutMs: 6_000,
  connectTimeoutMs: 1_500,
  establishTimeoutMs: 60_000,
}
const PATIENT: ConnectOptions = { sessionTimeoutMs: 10_000 }

/** Calls `run` for every `STEP`th number below `end`, with at most `atATime` calls in progress. */
async function forEachBelow(end: number, atATime: number, run: (at: number) => Promise<void>): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < end) {
      const at = next
      next += STEP
      await run(at)
    }
  }
  await Promise.all(Array.from({ length: atATime }, worker))
}

/** A write of the conversation, its result at the client, and how to find out whether it was applied. */
interface Write {
  readonly name: string
  readonly done: PromiseSettledResult<unknown>
  readonly isApplied: (witness: ZooKeeper) => Promise<boolean>
}

/** Everything that a client does through the proxy, below its own znode. A witness without faults checks the result. */
class Conversation {
  readonly #witness: ZooKeeper
  readonly #folder: string
  /** Whether the servers can be unreachable for longer than the session timeout. */
  readonly #isSilent: boolean
  readonly #events: string[] = []
  #isLost = false
  /** The outcomes of all writes, as the client reported them. */
  readonly outcomes = new Set<string>()

  constructor(witness: ZooKeeper, folder: string, isSilent: boolean) {
    this.#witness = witness
    this.#folder = folder
    this.#isSilent = isSilent
  }

  async prepare(): Promise<void> {
    await this.#witness.multi([
      { op: 'create', path: this.#folder },
      ...['data', 'list', 'doomed'].map(name => ({ op: 'create' as const, path: `${this.#folder}/${name}` })),
    ])
  }

  readonly #watch = ({ type, path }: { readonly type: string; readonly path: string }): void => {
    this.#events.push(`${type} ${path.slice(this.#folder.length)}`)
  }

  async run(zk: ZooKeeper): Promise<void> {
    const folder = this.#folder
    const { sessionId } = zk.session
    const off = zk.on('state', ({ state }) => (this.#isLost ||= state === 'lost'))
    const begun = await Promise.allSettled([
      zk.getData(`${folder}/data`, { watch: this.#watch }),
      zk.getChildren(`${folder}/list`, { watch: this.#watch }),
    ])
    begun.forEach(read => this.#checkRead(read))
    const [created, changed, queued, together, removed, children] = await Promise.allSettled([
      zk.create(`${folder}/created`),
      zk.setData(`${folder}/data`, 'changed'),
      zk.createProtected(`${folder}/list/n-`, null, { mode: 'ephemeralSequential' }),
      zk.multi([
        { op: 'create', path: `${folder}/together` },
        { op: 'check', path: `${folder}/list` },
      ]),
      zk.delete(`${folder}/doomed`),
      zk.getChildren(folder),
    ])
    // `createProtected` looks for its znode until a server answers, so only a lost session can make it fail.
    if (!this.#isLost) expect(queued).toMatchObject({ status: 'fulfilled' })
    this.#checkRead(children)
    await this.#check([
      { name: 'create', done: created, isApplied: at => exists(at, `${folder}/created`) },
      {
        name: 'setData',
        done: changed,
        isApplied: async at => (await at.getData(`${folder}/data`)).stat.version > 0,
      },
      { name: 'multi', done: together, isApplied: at => exists(at, `${folder}/together`) },
      { name: 'delete', done: removed, isApplied: async at => !(await exists(at, `${folder}/doomed`)) },
    ])
    await this.#checkQueue(queued)
    await this.#checkWatches(zk, begun.filter(({ status }) => status === 'fulfilled').length)
    // Only a server can end a session, and the client then reports `lost`.
    if (!this.#isLost) expect(zk.session.sessionId).toBe(sessionId)
    off()
    await zk.close()
  }

  /** Whether a server has said that the session is gone. */
  get isLost(): boolean {
    return this.#isLost
  }

  /** Waits for the end of the session. If `close` has reached no server, the session must expire first. */
  async checkEnd(): Promise<void> {
    await eventually(
      async () => (await this.#witness.getChildren(`${this.#folder}/list`)).children.join() === 'other',
      { what: `the end of what was ephemeral in ${this.#folder}` },
    )
  }

  /** A read may fail only if the servers were silent for so long that the session may have expired. */
  #checkRead(read: PromiseSettledResult<unknown>): void {
    if (read.status === 'fulfilled') return
    expect(this.#isSilent && read.reason).toMatchObject({ outcome: 'not-applied' })
  }

  async #check(writes: readonly Write[]): Promise<void> {
    for (const { name, done, isApplied } of writes) {
      if (done.status === 'fulfilled') {
        this.outcomes.add('applied')
        expect(await isApplied(this.#witness), `${name} was confirmed`).toBe(true)
        continue
      }
      const { outcome } = done.reason as ConnectionLossError
      this.outcomes.add(outcome)
      if (outcome === 'not-applied')
        expect(await isApplied(this.#witness), `${name} never went out`).toBe(false)
    }
  }

  /** The queue must contain only the znode whose name the client knows. */
  async #checkQueue(queued: PromiseSettledResult<{ path: string }>): Promise<void> {
    if (this.#isLost) return
    const { children } = await this.#witness.getChildren(`${this.#folder}/list`)
    const mine = queued.status === 'fulfilled' ? [queued.value.path] : []
    expect(children.map(name => `${this.#folder}/list/${name}`)).toEqual(mine)
  }

  /** Each watch must fire exactly once: for a change by the client itself, or for the changes here. */
  async #checkWatches(zk: ZooKeeper, setCount: number): Promise<void> {
    await this.#witness.setData(`${this.#folder}/data`, 'last')
    await this.#witness.create(`${this.#folder}/list/other`)
    await eventually(() => this.#events.length >= setCount, {
      what: 'every watch that was set',
    })
    // After this reply, a second event would already have arrived.
    await zk.sync()
    const told = this.#events.toSorted()
    if (this.#isLost && told.some(event => event.startsWith('sessionLost'))) return
    const due = ['nodeChildrenChanged /list', 'nodeDataChanged /data']
    expect(told).toEqual(setCount === due.length ? due : told.filter(event => due.includes(event)))
    expect(new Set(told).size).toBe(setCount)
  }
}

async function exists(zk: ZooKeeper, path: string): Promise<boolean> {
  return (await zk.exists(path)) !== null
}

/** The connect string of the test, through a proxy. */
function through(proxy: FaultProxy, fixture: EngineFixture): string {
  return fixture.connectString.replace(/^[^/]+/, proxy.connectString)
}

/** Runs a conversation with a fault after `at` bytes in this direction. Returns the outcomes of its writes. */
async function converse(
  fixture: EngineFixture,
  witness: ZooKeeper,
  { make, isSilent = false, isHarmless = false }: Fault,
  { direction, at }: { readonly direction: Direction; readonly at: number },
): Promise<ReadonlySet<string>> {
  await using proxy = await FaultProxy.start(fixture.server.endpoint)
  const conversation = new Conversation(witness, `/${direction}-${at}`, isSilent)
  await conversation.prepare()
  let isOver = false
  let healed: Promise<unknown> | undefined
  proxy.after(direction, at, () => {
    make(proxy, direction)
    if (!isSilent) return
    // End the partition once the client has reconnected. The old messages then arrive late, beside the repeated ones.
    healed = eventually(() => proxy.accepted > 1 || isOver).then(() => proxy.heal())
  })
  const zk = await ZooKeeper.connect(through(proxy, fixture), isSilent ? SILENT : PATIENT)
  const told: string[] = []
  zk.on('state', ({ state }) => told.push(state))
  await conversation.run(zk)
  isOver = true
  await healed
  await conversation.checkEnd()
  // Only a silent server can be away for so long that the session expires.
  if (!isSilent) expect(conversation.isLost, `lost by a fault at byte ${at}`).toBe(false)
  if (isHarmless) expect(told).toEqual(['closed'])
  return conversation.outcomes
}

describeEachEngine('a conversation', fixture => {
  /** Returns the number of bytes of a conversation without faults, in each direction. */
  async function lengths(witness: ZooKeeper): Promise<Readonly<Record<Direction, number>>> {
    await using proxy = await FaultProxy.start(fixture.server.endpoint)
    const conversation = new Conversation(witness, '/whole', false)
    await conversation.prepare()
    await conversation.run(await ZooKeeper.connect(through(proxy, fixture), PATIENT))
    expect([...conversation.outcomes]).toEqual(['applied'])
    return { toServer: proxy.passedBytes('toServer'), toClient: proxy.passedBytes('toClient') }
  }

  test.for(FAULTS)(
    '$name - at whatever byte, all that is told is true, nothing is lost and nothing left behind',
    async fault => {
      const witness = await fixture.connect()
      const bytes = await lengths(witness)
      // Test both directions at the same time, because the conversations mostly wait.
      await Promise.all(
        DIRECTIONS.map(async direction => {
          const outcomes = new Set<string>()
          await forEachBelow(
            bytes[direction],
            fault.isSilent === true ? AT_A_TIME.waiting : AT_A_TIME.working,
            async at => {
              for (const outcome of await converse(fixture, witness, fault, { direction, at }))
                outcomes.add(outcome)
            },
          )
          expect(bytes[direction]).toBeGreaterThan(400)
          expect(outcomes.has('unknown'), direction).toBe(fault.isHarmless !== true)
        }),
      )
    },
  )

  test.for(DIRECTIONS)(
    'retryWrites - writes that may be done twice succeed wherever the connection breaks %s',
    async direction => {
      await using proxy = await FaultProxy.start(fixture.server.endpoint)
      const witness = await fixture.connect()
      const zk = await ZooKeeper.connect(through(proxy, fixture), { retryWrites: true })
      const unknown = new Set<string>()
      await witness.create('/retried')
      for (let atByte = 0; ; atByte += STEP) {
        const before = proxy.passedBytes(direction)
        proxy.cutAfter(direction, atByte)
        const path = `/retried/${atByte}`
        await witness.create(path)
        const [written, conditional, removed] = await Promise.allSettled([
          zk.setData('/retried', `${atByte}`),
          zk.setData(path, 'x', { expectedVersion: 0 }),
          zk.delete(path),
        ])
        expect([written.status, removed.status]).toEqual(['fulfilled', 'fulfilled'])
        expect((await witness.getData('/retried')).data?.toString()).toBe(`${atByte}`)
        expect(await witness.exists(path)).toBeNull()
        if (conditional.status === 'rejected')
          unknown.add((conditional.reason as ConnectionLossError).outcome)
        const passed = proxy.passedBytes(direction) - before
        proxy.heal()
        if (passed < atByte) break
      }
      expect(unknown).toContain('unknown')
      await expect(zk.delete('/retried/0')).rejects.toBeInstanceOf(NoNodeError)
      await zk.close()
    },
  )
})
