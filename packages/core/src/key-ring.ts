import { hkdfSync } from 'node:crypto'
import { assert } from './assert.ts'
import { TypedEmitter } from './typed-emitter.ts'

/** A pre-shared TLS key, and its public name. */
export interface NamedKey {
  readonly id: string
  readonly psk: Uint8Array
}

/** The keys of a `keyedNetwork`, the newest first. Each of them is accepted. They can change while connections are open. */
export class KeyRing {
  readonly #events = new TypedEmitter<{ replaced: undefined }>()
  #keys: readonly NamedKey[] = []

  constructor(keys: readonly Uint8Array[]) {
    this.replace(keys)
  }

  /** The key that this process prefers. */
  get newest(): NamedKey {
    return this.#keys[0]!
  }

  /** Returns the key with this public name. */
  find(id: string): NamedKey | undefined {
    return this.#keys.find(key => key.id === id)
  }

  /**
   * Chooses the key for a connection. `serverKeyId` names the server's newest key. If this process does not have it yet, the
   * server still has the newest key of this process.
   */
  choose(serverKeyId: string | null): NamedKey {
    return this.find(serverKeyId ?? '') ?? this.newest
  }

  /** Replaces the keys. Connections that use a removed key are closed at once. */
  replace(keys: readonly Uint8Array[]): void {
    assert(keys.length > 0, 'a key ring has a key')
    this.#keys = keys.map(key => ({
      id: derive(key, 'name', 8).toString('hex'),
      psk: derive(key, 'TLS 1.2 PSK', 32),
    }))
    this.#events.emit('replaced', undefined)
  }

  /** Calls the listener after each change. Returns a function that removes the listener. */
  onReplaced(listener: () => void): () => void {
    return this.#events.on('replaced', listener)
  }
}

/** Derives a value for one purpose (HKDF). Values for other purposes, such as the public name, do not reveal it. */
function derive(key: Uint8Array, purpose: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync('sha256', key, '', `conclave keyed network: ${purpose}`, bytes))
}
