import { isTransient } from '@conclave/client'
import type { CatalogService, CatalogSnapshot, ServiceCatalog } from '@conclave/discovery'
import type { Answer } from '../../http/http-protocol.ts'
import { indexed, json, stale } from '../api/answers.ts'
import { readOptionsOf, type ReadOptions } from '../api/parameters.ts'
import type { Call } from '../api/route.ts'

/** Clients choose the variants, so their number needs a limit. */
const MAX_VARIANTS = 16

/** The catalogue replaces such an object at each change. */
interface Source {
  readonly index: number
}

/** `variant` must be different for each different `render` of the same source. */
interface CatalogQuery<S extends Source> {
  readonly serviceName: string | undefined
  readonly variant: string
  source(): S
  render(source: S): unknown
}

/** Answers reads of the catalogue, with blocking queries. It encodes each answer once per change, however many clients ask. */
export class CatalogReader {
  readonly #catalog: ServiceCatalog
  readonly #isRestored: () => Promise<boolean>
  readonly #answers = new WeakMap<Source, Map<string, Answer>>()

  /** `isRestored`: whether the data come from other servers, whose zxids may have been higher. */
  constructor(catalog: ServiceCatalog, isRestored: () => Promise<boolean>) {
    this.#catalog = catalog
    this.#isRestored = isRestored
  }

  /** The call names the service. */
  service(
    call: Call,
    variant: string,
    render: (service: CatalogService) => unknown,
  ): Answer | Promise<Answer> {
    const source = (): CatalogService => this.#catalog.service(call.name)
    return this.#answer(call, { serviceName: call.name, variant, source, render })
  }

  all(call: Call, variant: string, render: (all: CatalogSnapshot) => unknown): Answer | Promise<Answer> {
    return this.#answer(call, {
      serviceName: undefined,
      variant,
      source: () => this.#catalog.current,
      render,
    })
  }

  /** Marks an answer from the last known state. */
  marked(answer: Answer): Answer {
    return this.#catalog.isStale ? stale(answer, this.#catalog.staleForMs) : answer
  }

  #answer<S extends Source>(call: Call, given: CatalogQuery<S>): Answer | Promise<Answer> {
    const filters = call.query.getAll('filter')
    const query =
      filters.length === 0 ? given : { ...given, variant: JSON.stringify({ filters, of: given.variant }) }
    const options = readOptionsOf(call.query)
    const mustWait = options.index > 0 || options.consistency === 'consistent'
    return mustWait ? this.#answerLater(call, query, options) : this.#encoded(query)
  }

  async #answerLater<S extends Source>(
    call: Call,
    query: CatalogQuery<S>,
    options: ReadOptions,
  ): Promise<Answer> {
    const { consistency, index, waitMs } = options
    const catalog = this.#catalog
    if (consistency === 'consistent') await catalog.sync()
    if (query.source().index <= index && !(await this.#isFromLostServers(query, index))) {
      await call.request.hold(waitMs, wake => catalog.onIndexAbove(index, query.serviceName, wake))
      if (consistency === 'consistent') await catalog.sync()
    }
    return this.#encoded(query)
  }

  /** The client then needs the present answer at once. The lower index makes it start again, as Consul's documents demand. */
  async #isFromLostServers(query: CatalogQuery<Source>, index: number): Promise<boolean> {
    if (query.source().index >= index || this.#catalog.isStale) return false
    try {
      if (!(await this.#isRestored())) return false
      // The client may come from another process, which is ahead of this one.
      await this.#catalog.sync()
    } catch (error) {
      if (isTransient(error)) return false
      throw error
    }
    return query.source().index < index
  }

  #encoded<S extends Source>(query: CatalogQuery<S>): Answer {
    const source = query.source()
    let variants = this.#answers.get(source)
    let answer = variants?.get(query.variant)
    if (answer === undefined) {
      answer = indexed(json(query.render(source)), source.index)
      if (variants === undefined || variants.size >= MAX_VARIANTS) variants = new Map()
      this.#answers.set(source, variants.set(query.variant, answer))
    }
    return this.marked(answer)
  }
}
