import { onNextTurn } from '@conclave/core'
import { BorrowedThread } from '../../../src/run/borrowed-thread.ts'
import type { ThreadHandleOptions, ThreadHandler } from '../../../src/run/thread-handle.ts'
import { ThreadMemory } from '../../../src/run/thread-memory.ts'
import { AttemptHost } from '../../../src/run/thread/attempt-host.ts'
import type { AnyTask } from '../../../src/run/thread/load-tasks.ts'
import { ThreadResources } from '../../../src/run/thread/resources.ts'
import type { PausableProcess } from './pausable-process.ts'

/** The nodes of the present run, by id. */
export const hosts = new Map<string, { process: PausableProcess; tasks: Record<string, AnyTask> }>()

export const threadProgram = () => new URL('file:///none')

/** Replaces `thread-handle.ts`, because a real thread cannot run in virtual time. The real `AttemptHost` runs in this thread. */
export class ThreadHandle extends BorrowedThread {
  constructor({ data }: ThreadHandleOptions, handler: ThreadHandler) {
    const { process, tasks } = hosts.get(data.workerId)!
    const post = (deliver: () => void) => onNextTurn(() => void process.running().then(deliver))
    const memory = new ThreadMemory().shared
    let onMessage
    const send = message => post(() => onMessage(message))
    const host = new AttemptHost({
      ...data,
      memory,
      send,
      resources: new ThreadResources(),
      tasks: { find: name => tasks[name.replace('tasks#', '')]!, nameOf: () => undefined },
    })
    const port = {
      on: (_name, listener) => (onMessage = listener),
      postMessage: command => post(() => host.perform(command)),
      close: () => {},
    }
    super({ port: port as never, memory }, handler)
    send({ type: 'loaded', tasks: Object.keys(tasks).map(name => `tasks#${name}`), code: new Map() })
  }
}
