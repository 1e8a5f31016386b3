import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import {
  ConclaveError,
  deferred,
  identityOf,
  listenSealed,
  nodeClock,
  orAborted,
  realPathOf,
  type SealedPeer,
  type SealedPort,
} from '@conclave/core'
import { describeEntry, readEntries, writeEntry, type AgentEntry } from '../entries/agent-entries.ts'
import { ask, type ControlAnswer, type ControlRequest } from './control-client.ts'
import type { DaemonContext } from '../events.ts'
import { serveFileSession, type FileService } from './file-session.ts'
import { LogWriter } from '../logs/log-writer.ts'
import { rivalsOf } from '../entries/match-agents.ts'
import type { OutputMemory } from '../logs/output-memory.ts'
import { ProgramOutput } from '../logs/program-output.ts'
import { deleteOldLogs, registerSavedLogs } from '../logs/saved-logs.ts'
import { serversNameOf } from '../entries/servers-name.ts'

export const FAILURE_LINES = 20
/** A follower that reads slowly loses output, instead of slowing the replicas down. */
const MAX_UNREAD_BYTES = 4 * 1024 * 1024

export interface PresenceOptions extends Pick<
  AgentEntry,
  'programs' | 'alias' | 'file' | 'folders' | 'cluster' | 'clientConfig' | 'log'
> {
  readonly connect: string
  /** Whether another agent with one of these names is an error. Otherwise it gets a warning. */
  readonly isExclusive: boolean
  /** Called for each chunk of the replicas' output. */
  readonly onOutput?: ((bytes: number) => void) | undefined
}

/** What other commands see of a running `up`: its entry, its control port, and the recent output of its replicas. */
export class LocalPresence implements AsyncDisposable {
  /** Set once the apps of an ecosystem file have started. */
  openFileService: ((closed: AbortSignal) => FileService) | undefined
  readonly #options: PresenceOptions
  readonly #context: DaemonContext
  readonly #outputs = new Map<string, ProgramOutput>()
  readonly #writer = new LogWriter(description => this.#context.emit({ type: 'logFailed', description }))
  /** The handlers of the connections that have opened a `FileSession`. */
  readonly #sessions = new WeakMap<SealedPeer, (message: unknown) => void>()
  readonly #claimed = deferred()
  #port: SealedPort | undefined
  #entry: AgentEntry | undefined
  #hasClaimed = false
  #removeEntry = (): void => {}
  readonly #onExit = (): void => this.#removeEntry()

  private constructor(options: PresenceOptions, context: DaemonContext) {
    this.#options = options
    this.#context = context
    for (const name of options.programs) this.outputOf(name)
  }

  /** Rejects with the code `AGENT_RUNS` if this host already runs one of the programs, and `isExclusive` is set. */
  static async open(options: PresenceOptions, context: DaemonContext): Promise<LocalPresence> {
    const presence = new LocalPresence(options, context)
    try {
      await presence.#claim()
    } catch (error) {
      await presence[Symbol.asyncDispose]()
      throw error
    }
    return presence
  }

  /** Returns `undefined` for the unnamed program, whose replicas inherit the agent's output. */
  outputOf(name: string): ProgramOutput
  outputOf(name: string | undefined): ProgramOutput | undefined
  outputOf(name: string | undefined): ProgramOutput | undefined {
    if (name === undefined) return undefined
    const { log, onOutput } = this.#options
    if (!this.#outputs.has(name))
      this.#outputs.set(name, new ProgramOutput(name, { writer: this.#writer, log, onOutput }))
    return this.#outputs.get(name)
  }

  /** See `OutputMemory.failure`. */
  failureOf(name: string | undefined, sinceMs: number = 0, isOfRestart?: boolean): string {
    return this.#outputs.get(name ?? '')?.memory.failure(sinceMs, FAILURE_LINES, isOfRestart) ?? ''
  }

  /** Call this after an app has started or ended. */
  update(changes: Pick<AgentEntry, 'programs' | 'folders'>): void {
    const { programs, folders } = this.#entry!
    if (isDeepStrictEqual(changes, { programs, folders })) return
    for (const name of programs) if (!changes.programs.includes(name)) this.#outputs.delete(name)
    this.#write({ ...this.#entry!, ...changes })
  }

  /** Says which other agent of this host runs a program of this name for the same cluster. */
  describeRival(name: string): string | undefined {
    const [found] = rivalsOf({ ...this.#entry!, programs: [name] }, readEntries())
    return found && `it already runs on this host, under the agent of ${describeEntry(found.rival)}`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writer.flush()
    this.#removeEntry()
    process.off('exit', this.#onExit)
    await this.#port?.close(0)
  }

  #write(entry: AgentEntry): void {
    this.#entry = entry
    try {
      this.#removeEntry = writeEntry(entry)
    } catch (error) {
      if (this.#options.isExclusive) this.#context.emit({ type: 'unlisted', error })
    }
    if (this.#hasClaimed) this.#registerLogs()
  }

  #registerLogs(): void {
    const { log } = this.#options
    if (log !== undefined) registerSavedLogs(this.#entry!, log)
  }

  async #claim(): Promise<void> {
    const { connect, isExclusive, onOutput: _, ...described } = this.#options
    this.#port = await listenSealed({
      onMessage: (message, peer) => {
        const session = this.#sessions.get(peer)
        if (session === undefined) this.#serve(message as ControlRequest, peer)
        else session(message)
      },
      onClose: () => {},
    })
    const entry: AgentEntry = {
      format: 1,
      id: `${nodeClock.wallMs().toFixed()}-${randomUUID().slice(0, 8)}`,
      host: hostname(),
      process: identityOf(process.pid),
      ...described,
      firstFolders: described.folders.map(realPathOf),
      servers: serversNameOf(connect),
      control: this.#port.address,
      isService: process.env['SYSTEMD_EXEC_PID'] === String(process.pid),
    }
    this.#write(entry)
    process.once('exit', this.#onExit)
    for (const { rival, name } of rivalsOf(entry, readEntries())) {
      // If two agents start together and see each other, the older waits for the younger to give way.
      const request = { type: rival.id < entry.id ? 'hello' : 'claimed' } as const
      const isThere = ask(rival, request).catch(() => true)
      if (!(await orAborted(isThere, this.#context.signal))) continue
      const fact = `${name} already runs on this host, under the agent of ${describeEntry(rival)}`
      if (isExclusive)
        throw new ConclaveError(
          `${fact}; use 'conclave restart --name ${name}', or end that agent with 'conclave down'`,
          {
            code: 'AGENT_RUNS',
          },
        )
      this.#context.emit({ type: 'rivalFound', description: fact })
    }
    this.#hasClaimed = true
    this.#claimed.resolve()
    this.#registerLogs()
    if (entry.log !== undefined) deleteOldLogs()
  }

  #serve(request: ControlRequest, peer: SealedPeer): void {
    const send = (output: string): void => peer.send({ output } satisfies ControlAnswer)
    const finish = (output = ''): void => {
      send(output)
      peer.socket.end()
    }
    switch (request.type) {
      case 'claimed':
        return void this.#claimed.promise.then(() => finish())
      case 'down':
        finish()
        return this.#context.emit({ type: 'downRequested' })
      case 'file':
        return void this.#sessions.set(peer, serveFileSession(peer, this.openFileService))
      case 'failure':
        return finish(this.failureOf(request.name, request.sinceMs, request.isOfRestart))
      case 'logs': {
        const memories = [...this.#outputs].flatMap(([name, { memory }]) =>
          (request.name ?? name) === name ? memory : [],
        )
        const recent = memories.map(memory => memory.recent(request.lines)).join('')
        if (!request.follows) return finish(recent)
        send(recent)
        return follow(memories, peer, send)
      }
      default:
        return finish()
    }
  }
}

function follow(
  memories: readonly OutputMemory[],
  { socket }: SealedPeer,
  send: (output: string) => void,
): void {
  let droppedBytes = 0
  const reportDrop = (): void => {
    if (droppedBytes > 0)
      send(`conclave | dropped ${droppedBytes} bytes of output, because nobody read them\n`)
    droppedBytes = 0
  }
  const follower = (text: string): void => {
    if (socket.writableLength > MAX_UNREAD_BYTES) return void (droppedBytes += text.length)
    reportDrop()
    send(text)
  }
  for (const { followers } of memories) followers.add(follower)
  socket
    .on('drain', reportDrop)
    .on('close', () => memories.forEach(({ followers }) => followers.delete(follower)))
}
