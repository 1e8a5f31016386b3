import { checkOptions, isCount, readJsonLines, UsageError, type OptionNames } from '@conclave/core'
import { parentPath, pathProblem } from '@conclave/protocol'
import type { Operations, RequestOptions } from '../operations.ts'
import { NoAuthError, NodeExistsError, NoNodeError } from '../server-errors.ts'
import { ImportRecord, type Effect } from './import-record.ts'
import { InterimAcls } from './interim-acls.ts'
import { SequenceCounters, type CounterWriter } from './sequence-counters.ts'
import { toZnodeLine, type ZnodeLine } from './znode-line.ts'

export interface ImportOptions extends RequestOptions {
  /** What to do with an existing znode. Default `fail`. */
  readonly existing?: 'fail' | 'keep' | 'replace' | undefined
  /** Whether to create the missing ancestors of the root, without data. Default `false`. */
  readonly createParents?: boolean | undefined
  /**
   * By how much the import may raise the counter of a parent of sequential znodes. Each number costs the servers a creation
   * and a deletion. Default 10,000,000.
   */
  readonly maxCounterGap?: number | undefined
}

/** The result of an import. */
export interface ImportSummary {
  readonly created: number
  /** The number of existing znodes. Their data was replaced or kept as the options say. */
  readonly existing: number
  /** Present if some parents will repeat sequence numbers, because of `maxCounterGap`, an access list or a quota. */
  readonly lowCounters?: readonly string[] | undefined
}

type Writer = Pick<Operations, 'create' | 'setData' | 'setAcl'> &
  Partial<Pick<Operations, 'exists'>> &
  CounterWriter

const OPTIONS: OptionNames<ImportOptions> = {
  existing: true,
  createParents: true,
  maxCounterGap: true,
  signal: true,
}

/** The maximum number of znodes in flight. */
const WINDOW = 64
/** This many take minutes. The largest counter would take hours, and fill the servers' disks with logs. */
const MAX_COUNTER_GAP = 10_000_000

/**
 * Creates the znodes of an `exportTree` below `root`. The text can come in chunks of any size, for example from a file.
 * Sequential znodes continue with the numbers that they would have got in the exported tree.
 *
 * The import is no transaction. It ends at an invalid line (`UsageError`) or a refused write, and the written znodes stay. The
 * message of the error names the line, and what the import has changed.
 */
export async function importTree(
  zk: Pick<Operations, 'create' | 'setData' | 'setAcl'> &
    Partial<Pick<Operations, 'exists' | 'getAcl' | 'multi'>>,
  root: string,
  text: AsyncIterable<string | Uint8Array>,
  options: ImportOptions = {},
): Promise<ImportSummary> {
  checkOptions('importTree', options, OPTIONS)
  if (!['fail', 'keep', 'replace'].includes(options.existing ?? 'fail')) {
    throw new UsageError(`existing must be 'fail', 'keep' or 'replace', not '${options.existing}'`)
  }
  if (!isCount(options.maxCounterGap ?? 0))
    throw new UsageError(`maxCounterGap must be a whole number from 0, not ${options.maxCounterGap}`)
  const problem = pathProblem(root)
  if (problem !== undefined) throw new UsageError(`cannot import as ${JSON.stringify(root)}: ${problem}`)
  return new TreeImport(zk, root, options).run(text)
}

type Written = { readonly line: number } & ({ readonly effect: Effect } | { readonly error: unknown })

class TreeImport {
  readonly #zk: Writer
  readonly #root: string
  readonly #options: ImportOptions
  readonly #record = new ImportRecord()
  readonly #acls = new InterimAcls()
  readonly #counters = new SequenceCounters()
  /** These promises never reject, because they may wait unobserved for the next line of a slow source. */
  readonly #window: Promise<Written>[] = []
  #hasRefusal = false

  constructor(zk: Writer, root: string, options: ImportOptions) {
    this.#zk = zk
    this.#root = root
    this.#options = options
  }

  async run(text: AsyncIterable<string | Uint8Array>): Promise<ImportSummary> {
    const record = this.#record
    const { maxCounterGap = MAX_COUNTER_GAP, signal } = this.#options
    let lowCounters: string[] = []
    try {
      await this.#sendAll(text)
      await this.#settle()
      if (!record.hasFailed) lowCounters = await this.#counters.raise(this.#zk, maxCounterGap, signal)
    } catch (error) {
      await this.#settle()
      record.fail(error)
    }
    const left = await this.#acls.finish(this.#zk)
    if (left !== undefined) {
      record.fail(left.error)
      record.note(`not set ${left.paths.length} of the final access lists, beginning with ${left.paths[0]}`)
    }
    record.throwIfFailed()
    const { created, replaced, kept } = record.counts
    return { created, existing: replaced + kept, ...(lowCounters.length > 0 && { lowCounters }) }
  }

  async #sendAll(text: AsyncIterable<string | Uint8Array>): Promise<void> {
    let isFirst = true
    for await (const { number: line, value } of readJsonLines(text, 'the export')) {
      if (this.#hasRefusal) return
      const relative = toZnodeLine(value, line)
      const znode = { ...relative, path: below(this.#root, relative.path) }
      this.#counters.note(znode)
      // The first line goes alone, so that an import into the wrong place changes nothing.
      const mustWait = isFirst || this.#acls.mayRetry(znode.acl)
      const written = this.#write(znode, isFirst).then(
        effect => ({ line, effect }),
        (error: unknown) => {
          this.#hasRefusal = true
          return { line, error }
        },
      )
      isFirst = false
      // The server executes requests in order, so a parent exists before its children.
      if (this.#window.push(written) === WINDOW || mustWait) await this.#settle()
      if (this.#hasRefusal) return
    }
  }

  async #settle(): Promise<void> {
    for (const written of await Promise.all(this.#window.splice(0))) {
      if ('effect' in written) this.#record.succeed(written.line, written.effect)
      else this.#record.fail(written.error, written.line)
    }
  }

  async #write(znode: ZnodeLine, isFirst: boolean): Promise<Effect> {
    const { existing = 'fail', createParents = false, signal } = this.#options
    const { path, data, acl } = znode
    try {
      // The root always exists.
      if (path !== '/') {
        await this.#acls.write(path, acl, interim => this.#zk.create(path, data, { acl: interim, signal }))
        return 'created'
      }
    } catch (error) {
      if (error instanceof NoNodeError && isFirst && createParents && this.#root !== '/') {
        await this.#createParent(parentPath(this.#root))
        return this.#write(znode, false)
      }
      if (existing === 'fail' || !(await this.#existsAfter(error, path))) throw error
    }
    if (existing !== 'replace') return 'kept'
    await this.#replace(znode)
    return 'replaced'
  }

  /** Servers check the access list of the parent before they look for the znode. */
  async #existsAfter(error: unknown, path: string): Promise<boolean> {
    if (!(error instanceof NoAuthError)) return error instanceof NodeExistsError
    return ((await this.#zk.exists?.(path, { signal: this.#options.signal })) ?? null) !== null
  }

  async #replace({ path, data, acl }: ZnodeLine): Promise<void> {
    const { signal } = this.#options
    await this.#zk.setData(path, data, { signal })
    try {
      await this.#acls.write(path, acl, interim => this.#zk.setAcl(path, interim, { signal }))
    } catch (error) {
      this.#record.note(`replaced only the data of ${path}`)
      throw error
    }
  }

  async #createParent(path: string): Promise<void> {
    try {
      await this.#zk.create(path, null, { signal: this.#options.signal })
      this.#record.note(`created the parent ${path}`)
    } catch (error) {
      if (error instanceof NodeExistsError) return
      if (!(error instanceof NoNodeError) || path === '/') throw error
      await this.#createParent(parentPath(path))
      await this.#createParent(path)
    }
  }
}

function below(root: string, path: string): string {
  if (path === '/') return root
  return root === '/' ? path : root + path
}
