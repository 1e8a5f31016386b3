/** Containers have a new host name at each start. */
const MAX_GONE_HOSTS = 20

/** Remembers the hosts that have left the program. The restart record knows only those that have taken part in a restart. */
export class SeenHosts {
  /** The most recent at the end. */
  gone: readonly string[] = []
  #present: readonly string[] = []
  #lastRestartId: string | undefined

  /** A full restart has warned of the hosts that were gone, so the list then starts afresh. */
  update(present: readonly string[], lastRestartId: string | undefined): void {
    const earlier = lastRestartId === this.#lastRestartId ? this.gone : []
    const known = new Set([...earlier, ...this.#present])
    for (const host of present) known.delete(host)
    this.gone = [...known].slice(-MAX_GONE_HOSTS)
    this.#present = present
    this.#lastRestartId = lastRestartId
  }
}
