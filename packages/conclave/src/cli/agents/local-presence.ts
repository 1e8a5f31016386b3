import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import type { Agent, AgentSettings } from '@conclave/cluster'
import {
  ConclaveError,
  deferred,
  identityOf,
  listenSealed,
  messageOf,
  nodeClock,
  orAborted,
  realPathOf,
  type SealedPeer,
  type SealedPort,
} from '@conclave/core'
import { interrupt, interruptSignal } from '../interrupt.ts'
import { warn } from '../terminal/output.ts'
import { describeEntry, readEntries, writeEntry, type AgentEntry } from './agent-entries.ts'
import { ask, type ControlAnswer, type ControlRequest } from './control-client.ts'
import { rivalsOf } from './match-agents.ts'
import { OutputMemory } from './output-memory.ts'
import { serversNameOf } from './servers-name.ts'

export const FAILURE_LINES = 20
/** A follower that reads slowly loses output, instead of slowing the replicas down. */
const MAX_UNREAD_BYTES = 4 * 1024 * 1024

export interface PresenceOptions extends Pick<
  AgentEntry,
  'programs' | 'alias' | 'folders' | 'cluster' | 'clientConfig' | 'log'
> {
  readonly connect: string
  /** Whether another agent with one of these names is an error. Otherwise it gets a warning. */
  readonly isExclusive: boolean
  /** Called for each chunk of the replicas' output. */
  readonly onOutput?: ((bytes: number) => void) | undefined
}

/** What other commands see of a running `up`: its entry, its control port, and the recent output of its replicas. */
export class LocalPresence implements AsyncDisposable {
  readonly #options: PresenceOptions
  readonly #outputs: ReadonlyMap<string, OutputMemory>
  readonly #claimed = deferred()
  #port: SealedPort | undefined
  #removeEntry = (): void => {}

  private constructor(options: PresenceOptions) {
    this.#options = options
    this.#outputs = new Map(options.programs.map(name => [name, new OutputMemory(name)]))
  }

  /** Rejects with the code `AGENT_RUNS` if this host already runs one of the programs, and `isExclusive` is set. */
  static async open(options: PresenceOptions): Promise<LocalPresence> {
    const presence = new LocalPresence(options)
    try {
      await presence.#claim()
    } catch (error) {
      await presence[Symbol.asyncDispose]()
      throw error
    }
    return presence
  }

  /** The option for the agent of a program. */
  tapOf(name: string | undefined): AgentSettings['tapOutput'] {
    const memory = this.#outputs.get(name ?? '')
    if (memory === undefined) return undefined
    return ({ place, pid }) => {
      const keep = memory.onStart(place, pid, nodeClock.wallMs())
      return text => {
        keep(text)
        this.#options.onOutput?.(text.length)
      }
    }
  }

  /** Notes the crashes of a program's replicas. */
  watch(name: string | undefined, agent: Agent): void {
    const memory = this.#outputs.get(name ?? '')
    agent.on('exited', ({ place, pid, problem }) => memory?.onExit(place, pid, problem, nodeClock.wallMs()))
  }

  /** See `OutputMemory.failure`. */
  failureOf(name: string | undefined, sinceMs: number = 0): string {
    return this.#outputs.get(name ?? '')?.failure(sinceMs, FAILURE_LINES) ?? ''
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#removeEntry()
    process.off('exit', this.#removeEntry)
    await this.#port?.close(0)
  }

  async #claim(): Promise<void> {
    const { connect, isExclusive, onOutput: _, ...described } = this.#options
    this.#port = await listenSealed({
      onMessage: (request, peer) => this.#serve(request as ControlRequest, peer),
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
    try {
      this.#removeEntry = writeEntry(entry)
      process.once('exit', this.#removeEntry)
    } catch (error) {
      if (isExclusive)
        warn(`'conclave logs' and 'conclave down' will not find this agent: ${messageOf(error)}`)
    }
    for (const { rival, name } of rivalsOf(entry, readEntries())) {
      // If two agents start together and see each other, the older waits for the younger to give way.
      const request = { type: rival.id < entry.id ? 'hello' : 'claimed' } as const
      const isThere = ask(rival, request).catch(() => true)
      if (!(await orAborted(isThere, interruptSignal()))) continue
      const fact = `${name} already runs on this host, under the agent of ${describeEntry(rival)}`
      if (isExclusive)
        throw new ConclaveError(
          `${fact}; use 'conclave restart --name ${name}', or end that agent with 'conclave down'`,
          {
            code: 'AGENT_RUNS',
          },
        )
      warn(`${fact}; this agent runs further replicas`)
    }
    this.#claimed.resolve()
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
        return interrupt()
      case 'failure':
        return finish(this.failureOf(request.name, request.sinceMs))
      case 'logs': {
        const memories = [...this.#outputs].flatMap(([name, memory]) =>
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
