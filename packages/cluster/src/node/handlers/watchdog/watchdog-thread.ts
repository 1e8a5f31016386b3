// The body of the watchdog. It runs the code for links only at the first block, which most applications never have. The build
// puts that code into the same file.

import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import type { Endpoint } from '@conclave/core'
import type { SentError } from '../port-calls.ts'
import type { Deputy } from './deputy.ts'
import { SharedState } from './shared-state.ts'
import type { ToWatchdog, WatchdogData, WorkerNotes } from './watchdog-messages.ts'

/** It counts ticks, so a suspension of the whole process is no block. */
const TICK_MS = 250
const MISSED_TICKS = 2

const data = workerData as WatchdogData
const state = new SharedState(data.state)
const notes: WorkerNotes = { maxBlockedMs: new Map(), rows: new Float64Array(), backlogs: new Map() }
let deputy: Promise<Deputy> | undefined
let [beats, missed] = [-1, 0]

function onMessage(message: ToWatchdog): void {
  if (message.type === 'notes') Object.assign(notes, message.notes)
  else if (message.type === 'probes') void listen(message.endpoint)
  else if (message.backlog === undefined) notes.backlogs.delete(message.number)
  else notes.backlogs.set(message.number, message.backlog)
}

async function listen(endpoint: Endpoint): Promise<void> {
  const { serveProbes, codeOf } = await import('@conclave/core')
  const isLive = (): boolean =>
    notes.maxBlockedMs.size === 0 || missed * TICK_MS < Math.max(...notes.maxBlockedMs.values())
  const answer = await serveProbes(endpoint, { isLive, isReady: () => state.isReady && isLive() }).then(
    listener => listener.endpoint,
    (error: Error): SentError => ({ name: error.name, message: error.message, code: codeOf(error) }),
  )
  parentPort!.postMessage(answer)
}

async function tick(): Promise<void> {
  missed = state.beats === beats ? missed + 1 : 0
  beats = state.beats
  if (missed < MISSED_TICKS) return (await deputy)?.look()
  state.blockedMs = missed * TICK_MS
  const own = await (deputy ??= import('./deputy.ts').then(({ Deputy }) => new Deputy(data, state, notes)))
  if (state.beats !== beats || !state.take()) return own.look()
  for (let next; (next = receiveMessageOnPort(data.port)) !== undefined;)
    onMessage(next.message as ToWatchdog)
  own.begin()
}

data.port.on('message', onMessage)
parentPort!.postMessage('loaded')
// oxlint-disable-next-line no-restricted-globals -- The platform's clock would load all of `core` into this thread.
setInterval(() => void tick(), TICK_MS)
