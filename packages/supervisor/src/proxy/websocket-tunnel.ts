import type { Socket } from 'node:net'
import { FrameTracker } from './frame-tracker.ts'
import type { ConnectionUser, ReplicaConnection } from './replica-connection.ts'

/** A close frame with the code 1012, "Service Restart". */
const RESTART_FRAME = Buffer.from([0x88, 0x02, 0x03, 0xf4])
/** How long a closing tunnel waits for a frame boundary, and then for the closing handshake. */
const CLOSE_TIMEOUT_MS = 1_000

/**
 * Carries a WebSocket between a client and a replica. To close it, the tunnel sends a close frame only to the client. The
 * client's reply follows its last messages to the replica, so both sides see the code.
 */
export class WebSocketTunnel implements ConnectionUser {
  readonly #client: Socket
  readonly #replica: ReplicaConnection
  readonly #frames = new FrameTracker()
  #state: 'open' | 'awaitingBoundary' | 'closing' = 'open'
  #timer: NodeJS.Timeout | undefined

  constructor(client: Socket, replica: ReplicaConnection) {
    this.#client = client
    this.#replica = replica
  }

  /** `firstBytes` have followed the replica's 101. */
  start(firstBytes: Buffer): void {
    const replica = this.#replica
    replica.user = this
    this.#client
      .on('drain', () => replica.socket.resume())
      .on('close', () => clearTimeout(this.#timer))
      .pipe(replica.socket)
    this.onData(firstBytes)
  }

  close(): void {
    if (this.#state !== 'open') return
    this.#state = 'awaitingBoundary'
    this.#cutLater()
    this.#closeAtBoundary()
  }

  onData(bytes: Buffer): void {
    // No data may follow a close frame.
    if (this.#state === 'closing') return
    let { length } = bytes
    if (this.#state === 'open') this.#frames.skip(bytes)
    else length = this.#frames.skipToBoundary(bytes)
    if (length > 0 && !this.#client.write(Buffer.from(bytes.subarray(0, length))))
      this.#replica.socket.pause()
    this.#closeAtBoundary()
  }

  onClose(): void {
    // Unread bytes would turn the close into a reset.
    this.#client.unpipe().resume().destroySoon()
  }

  #closeAtBoundary(): void {
    if (this.#state !== 'awaitingBoundary' || !this.#frames.isAtBoundary) return
    this.#state = 'closing'
    if (!this.#frames.hasSeenClose && this.#client.writable) this.#client.write(RESTART_FRAME)
    this.#replica.socket.resume()
    this.#cutLater()
  }

  #cutLater(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#client.destroy(), CLOSE_TIMEOUT_MS)
  }
}
