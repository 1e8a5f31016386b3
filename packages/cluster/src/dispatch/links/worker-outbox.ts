import { nodeIdOf } from '../../base/link/messages.ts'
import { Fifo } from '../fifo.ts'

interface Message {
  /** Absent until its data are there. */
  send: (() => void) | undefined
}

/** Sends messages to each worker in order, although some must wait for data. */
export class WorkerOutbox {
  /** By worker id. The first message of each queue waits for its data. */
  readonly #queues = new Map<string, Fifo<Message>>()

  /** Calls `send` after the earlier messages to this worker: usually at once. */
  post(workerId: string, send: () => void): void {
    const queue = this.#queues.get(workerId)
    if (queue === undefined) send()
    else queue.push({ send })
  }

  /** Calls `send` once `data` resolves. Skips the message if `data` rejects. */
  postWhen<T>(workerId: string, data: Promise<T>, send: (data: T) => void): void {
    const queue = this.#queues.get(workerId) ?? new Fifo<Message>()
    const message: Message = { send: undefined }
    this.#queues.set(workerId, queue)
    queue.push(message)
    const settle = (action: () => void): void => {
      message.send = action
      while (this.#queues.get(workerId) === queue && queue.first?.send !== undefined) {
        const next = queue.shift()!
        if (queue.length === 0) this.#queues.delete(workerId)
        next.send!()
      }
    }
    data.then(
      value => settle(() => send(value)),
      () => settle(() => {}),
    )
  }

  /** Drops the queued messages to this worker, and to the pools of this node. */
  drop(workerId: string): void {
    for (const id of this.#queues.keys())
      if (id === workerId || nodeIdOf(id) === workerId) this.#queues.delete(id)
  }
}
