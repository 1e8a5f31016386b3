import { randomUUID } from 'node:crypto'
import { ZooKeeper } from '@conclave/client'
import { ConclaveError, deferred, nodeClock, sleep } from '@conclave/core'
import type { EnsembleControls, EnsembleView } from '@conclave/gateway'
import type { LessonFolders } from '../lesson-folders.ts'
import { SceneLesson, type LessonScene } from '../scene-lesson.ts'
import { TappedEnsemble } from './tapped-ensemble.ts'
import { WriteTrace } from './write-trace.ts'

const PATH = '/lesson'
/** The longest timeout that the servers grant. */
const SESSION_MS = 40_000
/** The client gives up a write after this time. */
const WRITE_MS = 5_000
const POLL_MS = 200

/** Shows a write on its way through three servers of Apache ZooKeeper, a session that moves, and the loss of the quorum. */
export class EnsembleLesson extends SceneLesson<EnsembleView, Scene> implements EnsembleControls {
  protected createScene(onChange: () => void): Scene {
    return new Scene(onChange)
  }

  write(): boolean {
    return this.scene?.write() ?? false
  }

  kill(): boolean {
    return this.scene?.kill() ?? false
  }

  restart(): boolean {
    return this.scene?.restart() ?? false
  }
}

class Scene implements LessonScene<EnsembleView> {
  readonly #onChange: () => void
  /** Rejects if a server cannot be killed or started. */
  readonly #broken = deferred<never>()
  #servers: EnsembleView['servers'] = []
  #session: EnsembleView['session'] = null
  #trace: WriteTrace | undefined
  /** Set while the client has a session. */
  #running: { readonly ensemble: TappedEnsemble; readonly zk: ZooKeeper } | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
    // The lesson may have ended by then.
    this.#broken.promise.catch(() => {})
  }

  get view(): EnsembleView {
    return { servers: this.#servers, session: this.#session, write: this.#trace?.view ?? null }
  }

  async play(folders: LessonFolders, signal: AbortSignal): Promise<void> {
    // This module loads the server's package, which other lessons do not need.
    const { installedZooKeeper } = await import('@conclave/launcher/apache')
    const installation = installedZooKeeper()
    await using folder = await folders.create()
    await using ensemble = await TappedEnsemble.design(folder.path, installation)
    await ensemble.tap((packet, from, to) => {
      if (this.#trace?.saw(packet, from, to, nodeClock.nowMs()) === true) this.#onChange()
    })
    await ensemble.start()
    do await this.#poll(ensemble, signal)
    while (this.#servers.some(({ role }) => role === 'notServing'))
    await using zk = await this.#connect(ensemble, signal)
    await zk.create(PATH)
    this.#running = { ensemble, zk }
    zk.on('state', () => this.#onState())
    this.#onState()
    await Promise.race([this.#broken.promise, this.#follow(ensemble, signal)]).finally(
      () => (this.#running = undefined),
    )
  }

  write(): boolean {
    if (this.#running === undefined || this.#trace?.view.state === 'waiting') return false
    const data = randomUUID()
    const trace = (this.#trace = new WriteTrace(data, nodeClock.nowMs()))
    const serverId = this.#serverId
    if (serverId !== null) trace.sent(serverId, nodeClock.nowMs())
    this.#running.zk
      .setData(PATH, data, { signal: AbortSignal.timeout(WRITE_MS) })
      .then(() => trace.answered(this.#serverId ?? serverId ?? 0, nodeClock.nowMs()))
      .catch((error: unknown) =>
        trace.failed(
          error instanceof ConclaveError && error.outcome === 'not-applied' ? 'refused' : 'unknown',
        ),
      )
      .finally(this.#onChange)
    this.#onChange()
    return true
  }

  kill(): boolean {
    const serverId = this.#serverId
    return serverId !== null && this.#change(this.#running!.ensemble.kill(serverId))
  }

  restart(): boolean {
    if (this.#running === undefined || !this.#servers.some(({ role }) => role === 'stopped')) return false
    return this.#change(this.#running.ensemble.start())
  }

  #change(done: Promise<void>): true {
    done.catch(this.#broken.reject)
    // The picture of the last write would not fit the new roles.
    this.#trace = undefined
    this.#onChange()
    return true
  }

  /** The session begins on a follower, because a write then takes the longest way. */
  async #connect({ servers }: TappedEnsemble, signal: AbortSignal): Promise<ZooKeeper> {
    const follower = this.#servers.find(({ role }) => role === 'follower')
    const resolve = async () =>
      servers
        .filter(({ id }) => this.#session !== null || id === follower?.id)
        .map(({ host, clientPort }) => ({ host, port: clientPort }))
    return ZooKeeper.connect({ resolve }, { sessionTimeoutMs: SESSION_MS, signal })
  }

  get #serverId(): number | null {
    if (this.#running?.zk.state !== 'connected') return null
    const { ensemble, zk } = this.#running
    return ensemble.servers.find(({ clientPort }) => clientPort === zk.endpoint?.port)?.id ?? null
  }

  #onState(): void {
    if (this.#running === undefined) return
    const serverId = this.#serverId
    const last = this.#session
    const id = serverId === null ? last?.id : hexOf(this.#running.zk.session.sessionId)
    if (id === undefined) return
    const used = id === last?.id ? [...last.formerServerIds, last.serverId] : []
    this.#session = { id, serverId, formerServerIds: used.filter(each => each !== null) }
    this.#onChange()
  }

  async #follow(ensemble: TappedEnsemble, signal: AbortSignal): Promise<void> {
    while (this.#running !== undefined) await this.#poll(ensemble, signal)
  }

  async #poll(ensemble: TappedEnsemble, signal: AbortSignal): Promise<void> {
    await sleep(nodeClock, POLL_MS, signal)
    const servers = (await ensemble.states()).map(({ id, role }) => ({ id, role }))
    if (JSON.stringify(servers) === JSON.stringify(this.#servers)) return
    this.#servers = servers
    this.#onChange()
  }
}

function hexOf(sessionId: bigint): string {
  return `0x${BigInt.asUintN(64, sessionId).toString(16)}`
}
