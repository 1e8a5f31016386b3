import { codeOf, messageOf, NewerFormatError } from '@conclave/core'
import { ClusterStore, type ClusterStoreOptions } from '../../storage/store/cluster-store.ts'
import { CommandObjects } from '../../storage/store/command-objects.ts'
import { objectAt, PAGES, setAsideOf, valueOfObject, VALUES } from '../../storage/store/object-names.ts'
import { scan } from '../../storage/store/object-parts.ts'
import { StoreHistory } from '../../storage/store/store-history.ts'
import type { PresentSetting } from '../../storage/store/store-setting.ts'
import { lossesOfObjects, namedObjects } from '../../queues/leader/repair/named-objects.ts'
import type { Ledger } from '../../queues/ledger/ledger.ts'
import { CHANGED, MISSING, type Loss, type Problem } from '../../base/znodes/damage.ts'
import { readAhead, READS_IN_FLIGHT } from '../../base/znodes/in-parallel.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'

/** How a command checks the store. */
export interface DamageOptions extends Pick<ClusterStoreOptions, 'openS3' | 'storeFolder'> {
  /** Beyond this number of pages, and of large values, the check only lists the objects. Default: no limit. */
  readonly maxReads?: number | undefined
  /** Gets what the check has left out, and why. Without it, a store that does not answer is an error. */
  readonly onUnchecked?: ((what: string) => void) | undefined
}

/** Finds the damaged objects in the store of a cluster. It finds none if the cluster has no store. */
export class StoreCheck implements AsyncDisposable {
  readonly #source: ClusterZnodes
  readonly #options: DamageOptions
  readonly #store: ClusterStore
  #objects: CommandObjects | undefined
  #setting: PresentSetting | undefined

  private constructor(source: ClusterZnodes, options: DamageOptions) {
    this.#source = source
    this.#options = options
    this.#store = new ClusterStore({ ...options, ...source, platform: source.zk.platform })
  }

  static async open(
    source: ClusterZnodes,
    options: DamageOptions,
    signal: AbortSignal | undefined,
  ): Promise<StoreCheck> {
    const check = new StoreCheck(source, options)
    const setting = await check.#store.read(signal).catch((error: unknown) => {
      // `settingDamage` reports a damaged setting.
      if (codeOf(error) === 'STORE_UNUSABLE' || error instanceof NewerFormatError) return undefined
      throw error
    })
    if (setting?.place !== undefined) check.#objects = new CommandObjects(check.#store, setting, signal)
    check.#setting = setting
    return check
  }

  /** Checks the objects that the queues name. `loadAgain` tells the lost ones from those that the leader has removed meanwhile. */
  pages(ledger: Ledger, loadAgain: () => Promise<Ledger>): Promise<Loss[]> {
    return this.#attempt(async objects => {
      const names = [...(await namedObjects(ledger, name => objects.find(name))).names]
      if (names.length === 0) return []
      const listed = new Set(await objects.list(PAGES))
      const present = names.filter(name => listed.has(name))
      const problems = await this.#problemsOf(present, READS_IN_FLIGHT, async name => {
        const found = await objects.find(name)
        return 'problem' in found ? found : undefined
      })
      for (const name of names) if (!listed.has(name)) problems.set(name, { problem: MISSING })
      if (problems.size === 0) return []
      const now = await loadAgain()
      const named = await namedObjects(now, name => objects.find(name))
      return lossesOfObjects(now, named, problems).map(loss => ({
        ...loss,
        path: objects.describe(loss.path),
      }))
    })
  }

  /** Nothing lists the large values, so only a reader notices one that is missing. */
  values(): Promise<Loss[]> {
    const { zk, layout } = this.#source
    return this.#attempt(async objects => {
      if ((await zk.exists(layout.storedValues)) === null) return []
      const names = (await objects.list(VALUES)).filter(name => valueOfObject(name) !== undefined)
      const found: Loss[] = []
      for (const [name, each] of await this.#problemsOf(names, 1, name => objects.problemOfValue(name))) {
        const { problem } = each
        if (problem === MISSING || (problem === CHANGED && (await isSetAside(objects, name)))) continue
        const lost = `a large value of ${valueOfObject(name)!.owner}, unless a node has a copy`
        found.push({ path: objects.describe(name), ...each, lost })
      }
      return found
    })
  }

  /** Keeps a copy of a damaged object. The object stays, because a node may be replacing it by an intact value. */
  async setAside(path: string): Promise<void> {
    const name = objectAt(path)
    if (name === undefined) return
    await this.#attempt(async objects => {
      const { bytes, found } = await objects.read(name)
      if (bytes === undefined || 'data' in found) return []
      // The place of a copy belongs to its original.
      if ((await new StoreHistory(this.#source, this.#store).look(this.#setting!, undefined)).state !== 'own')
        return []
      await objects.put(setAsideOf(name), bytes)
      return []
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#store.close()
  }

  async #problemsOf(
    names: readonly string[],
    inFlight: number,
    check: (name: string) => Promise<Problem | undefined>,
  ): Promise<Map<string, Problem>> {
    const { maxReads = Infinity, onUnchecked } = this.#options
    const problems = new Map<string, Problem>()
    for (const [name, checking] of readAhead(names.slice(0, maxReads), inFlight, check)) {
      const problem = await checking
      if (problem !== undefined) problems.set(name, problem)
    }
    if (names.length > maxReads)
      onUnchecked?.(
        `the content of ${names.length - maxReads} objects: 'conclave repair --dry-run' reads all`,
      )
    return problems
  }

  /** A store that is down must not keep anybody from repairing the znodes. */
  async #attempt(use: (objects: CommandObjects) => Promise<Loss[]>): Promise<Loss[]> {
    const { onUnchecked } = this.#options
    try {
      return this.#objects === undefined ? [] : await use(this.#objects)
    } catch (error) {
      if (codeOf(error) !== 'STORE_UNUSABLE' || onUnchecked === undefined) throw error
      this.#objects = undefined
      onUnchecked(`the objects of cluster ${this.#source.layout.cluster}: ${messageOf(error)}`)
      return []
    }
  }
}

async function isSetAside(objects: CommandObjects, name: string): Promise<boolean> {
  const copy = await scan(objects.parts(setAsideOf(name)))
  return copy !== undefined && copy.hash === (await scan(objects.parts(name)))?.hash
}
