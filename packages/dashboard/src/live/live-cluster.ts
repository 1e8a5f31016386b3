import type { ClusterView, Figures } from '@conclave/gateway'

/** How many seconds the small charts show. */
const HISTORY = 60

/** The page's copy of the cluster state. The last state stays visible while the connection is lost. */
export interface LiveState {
  readonly connection: 'connecting' | 'live' | 'lost'
  readonly view: ClusterView | undefined
  readonly figures: Figures | undefined
  /** The figures of the last minute, the oldest first. */
  readonly history: readonly Figures[]
}

const NOTHING: LiveState = { connection: 'connecting', view: undefined, figures: undefined, history: [] }

/** When a browser has given up, the page connects again after this time. */
const RETRY_MS = 2_000

/** Follows the gateway's events, and connects again after each interruption. */
export class LiveCluster {
  readonly #url: string
  readonly #listeners = new Set<() => void>()
  state: LiveState = NOTHING

  constructor(url: string) {
    this.#url = url
    this.#connect()
  }

  #connect(): void {
    const source = new EventSource(this.#url)
    source.addEventListener('view', event => {
      this.#set({ connection: 'live', view: JSON.parse(event.data as string) as ClusterView })
    })
    source.addEventListener('figures', event => {
      const figures = JSON.parse(event.data as string) as Figures
      this.#set({ figures, history: [...this.state.history, figures].slice(-HISTORY) })
    })
    source.addEventListener('error', () => {
      if (this.state.connection !== 'connecting') this.#set({ connection: 'lost' })
      // Browsers retry a broken connection, but give up when a proxy answers for the gateway.
      if (source.readyState === EventSource.CLOSED) setTimeout(() => this.#connect(), RETRY_MS)
    })
  }

  /** Calls the listener at each change. Returns a function that removes the listener. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  #set(change: Partial<LiveState>): void {
    this.state = { ...this.state, ...change }
    for (const listener of this.#listeners) listener()
  }
}
