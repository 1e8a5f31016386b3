const [GATE, BEAT, BLOCKED_MS, IS_READY] = [0, 1, 2, 3]
const Gate = { open: 0, claiming: 1, taken: 2 } as const

/** A row has the number of its backlog, the index of its task, the attempt, and its start by `processMs`. 0 marks a free row. */
export const ROW_CELLS = 4

/** What an application's thread shares with its watchdog. They race for the gate, so no task both begins and is given back. */
export class SharedState {
  readonly buffer: SharedArrayBuffer
  readonly #cells: Int32Array
  readonly #seatUntilMs: Float64Array

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(24)) {
    this.buffer = buffer
    this.#cells = new Int32Array(buffer, 0, 4)
    this.#seatUntilMs = new Float64Array(buffer, 16, 1)
  }

  /** For the application: returns whether it may record a start. `open` must follow. */
  beginClaim(): boolean {
    return Atomics.compareExchange(this.#cells, GATE, Gate.open, Gate.claiming) === Gate.open
  }

  open(): void {
    Atomics.store(this.#cells, GATE, Gate.open)
  }

  /** For the watchdog: after `true`, no task begins until the application has given up its link. */
  take(): boolean {
    return Atomics.compareExchange(this.#cells, GATE, Gate.open, Gate.taken) === Gate.open
  }

  get isTaken(): boolean {
    return Atomics.load(this.#cells, GATE) === Gate.taken
  }

  beat(isReady: boolean): void {
    Atomics.add(this.#cells, BEAT, 1)
    Atomics.store(this.#cells, IS_READY, Number(isReady))
  }

  get beats(): number {
    return Atomics.load(this.#cells, BEAT)
  }

  get isReady(): boolean {
    return Atomics.load(this.#cells, IS_READY) === 1
  }

  /** The length of the latest block, as the watchdog has counted it. */
  get blockedMs(): number {
    return Atomics.load(this.#cells, BLOCKED_MS)
  }

  set blockedMs(ms: number) {
    Atomics.store(this.#cells, BLOCKED_MS, Math.min(ms, 2 ** 31 - 1))
  }

  /** Until when the watchdog has renewed the seat, by the wall clock. */
  get seatUntilMs(): number {
    return this.#seatUntilMs[0]!
  }

  set seatUntilMs(ms: number) {
    this.#seatUntilMs[0] = ms
  }
}
