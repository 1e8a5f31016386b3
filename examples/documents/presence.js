// Keeps the presence states of one document, which Yjs calls awareness. A y-websocket client repeats each state that it receives,
// so the server passes on only newer states. One cursor move then costs two messages per client.

import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'

export const AWARENESS = 1
const ABSENT = 'null'
/** The server remembers an absent user for this long, so that a late repetition cannot bring the user back. */
const FORGET_AFTER_MS = 30_000

function encode(entries) {
  const update = encoding.encode(encoder => {
    encoding.writeVarUint(encoder, entries.length)
    for (const { id, clock, json } of entries) {
      encoding.writeVarUint(encoder, id)
      encoding.writeVarUint(encoder, clock)
      encoding.writeVarString(encoder, json)
    }
  })
  return encoding.encode(encoder => {
    encoding.writeVarUint(encoder, AWARENESS)
    encoding.writeVarUint8Array(encoder, update)
  })
}

/** Throws for a malformed message, which would break the other clients. */
function decode(message) {
  const decoder = decoding.createDecoder(
    decoding.readVarUint8Array(decoding.createDecoder(message.subarray(1))),
  )
  const entries = []
  for (let left = decoding.readVarUint(decoder); left > 0; left--) {
    const [id, clock] = [decoding.readVarUint(decoder), decoding.readVarUint(decoder)]
    entries.push({ id, clock, json: JSON.stringify(JSON.parse(decoding.readVarString(decoder))) })
  }
  return entries
}

const absent = entry => ({ ...entry, json: ABSENT })

export class Presence {
  #clients = new Set()
  #entries = new Map()

  join(client) {
    this.#clients.add(client)
    client.send(encode(this.#present()))
    client.on('close', () => {
      this.#clients.delete(client)
      this.#update(this.#present().flatMap(entry => (entry.client === client ? absent(entry) : [])))
    })
  }

  receive(client, message) {
    if (!this.#clients.has(client)) return
    const [newer, doubtful] = [[], []]
    for (const entry of decode(message)) {
      const known = this.#entries.get(entry.id)
      const isNewer = entry.clock > (known?.clock ?? -1)
      const isLeaving = entry.json === ABSENT && entry.clock === known?.clock && known.json !== ABSENT
      if (isNewer || isLeaving) newer.push({ ...entry, client })
      if (entry.json !== ABSENT && (known === undefined || (known.json === ABSENT && !isNewer)))
        doubtful.push(entry)
    }
    this.#update(newer)
    // Clients ignore the clock 0, and the clock from before a reconnection. A client that is called absent raises its clock.
    if (doubtful.length > 0) client.send(encode(doubtful.map(absent)))
  }

  #present() {
    return [...this.#entries.values()].filter(({ json }) => json !== ABSENT)
  }

  /** The sender gets its own state too, because y-websocket drops a silent connection. */
  #update(entries) {
    if (entries.length === 0) return
    for (const entry of entries) {
      this.#entries.set(entry.id, entry)
      const forget = () => this.#entries.get(entry.id) === entry && this.#entries.delete(entry.id)
      if (entry.json === ABSENT) setTimeout(forget, FORGET_AFTER_MS).unref()
    }
    const message = encode(entries)
    for (const client of this.#clients) client.send(message)
  }
}
